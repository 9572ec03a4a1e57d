// Variables that Kubernetes makes for services, where their names are those of our settings; pure.
//
// For a service NAME each container of its namespace is given, among others, NAME_PORT=tcp://10.0.0.1:6379. A service
// `mayfly` makes MAYFLY_PORT that way, and `mayfly-http` MAYFLY_HTTP_PORT; old links of Docker make the same. All other
// names that they make (NAME_SERVICE_HOST, NAME_SERVICE_PORT_..., NAME_PORT_6379_TCP_ADDR, ...) are no settings.

const LINK = /^(tcp|udp|sctp):\/\//i;

/** Whether a variable holds what the cluster tells of a service, and nothing that a person set. */
export function isServiceLink(name: string, value: string | undefined): boolean {
  return name.endsWith("_PORT") && value !== undefined && LINK.test(value);
}

/** The variables without such links, and a notice for each of these. */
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
