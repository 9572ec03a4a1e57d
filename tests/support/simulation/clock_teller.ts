// A thread that reports its clock on request.
const scope = globalThis as unknown as {
  onmessage: () => void;
  postMessage(times: { readonly steadyMs: number; readonly wallMs: number }): void;
};

scope.onmessage = () =>
  scope.postMessage({
    steadyMs: performance.timeOrigin + performance.now(),
    wallMs: Date.now(),
  });
