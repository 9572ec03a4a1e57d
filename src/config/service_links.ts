// Ignores the environment variables that Kubernetes creates for services if they collide with
// mayfly's.
//
// For a service NAME, each container in its namespace gets NAME_PORT=tcp://10.0.0.1:6379, as with
// Docker's legacy links. The services `mayfly` and `mayfly-http` thus set MAYFLY_PORT and
// MAYFLY_HTTP_PORT. The other generated names, such as NAME_SERVICE_HOST, match no setting.

const LINK = /^(tcp|udp|sctp):\/\//i;

/** Returns whether a variable is such a service link. */
export function isServiceLink(name: string, value: string | undefined): boolean {
  return name.endsWith("_PORT") && value !== undefined && LINK.test(value);
}

/** Returns the variables without service links, and a notice for each link. */
export function withoutServiceLinks(
  environment: Readonly<Record<string, string | undefined>>,
): { readonly own: Record<string, string | undefined>; readonly notices: string[] } {
  const own: Record<string, string | undefined> = {}, notices: string[] = [];
  for (const [name, value] of Object.entries(environment)) {
    if (!isServiceLink(name, value)) own[name] = value;
    else notices.push(`${name}=${value} is ignored: it describes a Kubernetes service`);
  }
  return { own, notices };
}
