// The external programs that tests use, and the packages that provide them.

interface Packages {
  readonly apt?: string;
  readonly brew?: string;
  /** The conda-forge package, for programs whose system package is too old. */
  readonly conda?: string;
  /** The packages on PyPI, for Python's libraries. */
  readonly pip?: string;
}

/**
 * The packages of each program. The key is the name passed to `needs()`, or the name that
 * `tests/support/needs.ts` derives for a Python or PHP module.
 */
export const TEST_PROGRAMS: Readonly<Record<string, Packages>> = {
  "buildah": { apt: "buildah" },
  "javac": { conda: "openjdk=25" },
  "busybox": { apt: "busybox" },
  "chromium": { apt: "chromium" },
  "curl": { apt: "curl", brew: "curl" },
  "debootstrap": { apt: "debootstrap" },
  "git": { apt: "git", brew: "git" },
  "go": { conda: "go-nocgo" },
  "llama-server": { conda: "'llama.cpp=*=cpu*'" },
  "locust": { apt: "python3-locust python3-redis" },
  "mlflow": { pip: "mlflow scikit-learn pandas" },
  "mvn": { apt: "maven", brew: "maven" },
  "nats-server": { apt: "nats-server", brew: "nats-server" },
  "nc": { apt: "netcat-openbsd" },
  "ollama": { conda: "'ollama=0.24=cpu*'" },
  "openssl": { apt: "openssl", brew: "openssl" },
  "php": { apt: "php-cli php-redis", brew: "php" },
  "php module redis": { apt: "php-redis" },
  "prlimit": { apt: "util-linux" },
  "promtool": { apt: "prometheus", brew: "prometheus" },
  "sidekiq": { apt: "ruby-sidekiq" },
  "python3 module gunicorn": { apt: "python3-gunicorn" },
  "python3 module uvicorn": { apt: "python3-uvicorn" },
  "python3 module celery": { apt: "python3-celery" },
  "python3 module redis": { apt: "python3-redis" },
  "redis-benchmark": { apt: "redis-tools", brew: "redis" },
  "redis-cli": { apt: "redis-tools", brew: "redis" },
  "redis-server": { apt: "redis-server", brew: "redis" },
  "redis-server 6.2": { conda: "redis-server=6.2" },
  "redis-server 8.8": { conda: "redis-server=8.8" },
  "valkey-server 9.1": { conda: "valkey-server=9.1" },
  "python3 module redis.cache": { pip: "redis" },
  "weed": { conda: "seaweedfs" },
  "stdbuf": { apt: "coreutils", brew: "coreutils" },
  "systemd-analyze": { apt: "systemd" },
};

/** Lines that say how to install `programs` on this operating system. */
export function installAdvice(programs: readonly string[], os: string): string[] {
  if (programs.length === 0) return [];
  const manager = os === "linux" ? "apt" : os === "darwin" ? "brew" : null;
  const packages = new Set<string>(), others: string[] = [], fromConda: string[] = [];
  const fromPip: string[] = [];
  for (const program of programs) {
    const names = manager === null ? undefined : TEST_PROGRAMS[program]?.[manager];
    const { conda, pip } = TEST_PROGRAMS[program] ?? {};
    if (conda !== undefined) fromConda.push(conda);
    else if (pip !== undefined) fromPip.push(pip);
    else if (names === undefined) others.push(program);
    else for (const name of names.split(" ")) packages.add(name);
  }
  const command = manager === "apt" ? "sudo apt-get install" : "brew install";
  return [
    "To run the tests that were skipped for a missing program:",
    ...packages.size === 0 ? [] : [`  ${command} ${[...packages].sort().join(" ")}`],
    ...fromConda.map((name) =>
      `  micromamba create -p DIR -c conda-forge ${name}  # and append DIR/bin to PATH`
    ),
    ...fromPip.map((names) => `  pip install ${names}`),
    ...others.length === 0 ? [] : [`  install ${others.sort().join(", ")}`],
  ];
}
