/** Writes a definition as Marathon's JSON. Reading the result gives the same definition. */
import { type App, type Port, usesHostNetwork } from "./app.ts";
import { marathonStrategies } from "./strategies.ts";

export type Json = Readonly<Record<string, unknown>>;

/** The form since Marathon 1.5. Fields that are undefined disappear in `JSON.stringify`. */
export function writeApp(app: App): Json {
  const constraints = app.constraints.map(({ field, operator, value }) => (value === undefined ? [field, operator] : [field, operator, value]));
  const { ports, container, ...rest } = { ...app, constraints };
  if (!usesHostNetwork(app)) return { ...rest, container: { ...container, portMappings: ports }, requirePorts: false };
  const requirePorts = ports.some(({ hostPort }) => hostPort !== 0);
  const definition = ({ name, protocol, labels, hostPort, servicePort, public: isPublic }: Port): Json => ({
    port: requirePorts ? hostPort : servicePort,
    name,
    protocol,
    labels,
    ...(isPublic && { public: true }),
  });
  return { ...rest, container, portDefinitions: ports.map(definition), requirePorts };
}

/** Also has the fields of the form before Marathon 1.5, which many clients still read. Marathon's ports and strategies have fewer fields. */
export function writeAppWithLegacyFields(original: App): Json {
  const app = { ...original, ...marathonStrategies(original), ports: original.ports.map(({ public: _public, ...port }) => port) };
  const json = writeApp(app);
  const uris = app.fetch.map(({ uri }) => uri);
  if (usesHostNetwork(app)) return { ...json, uris, ports: (json["portDefinitions"] as Json[]).map(({ port }) => port) };
  const docker = app.container?.docker && {
    ...app.container.docker,
    network: app.networks[0]!.mode === "container/bridge" ? "BRIDGE" : "USER",
    portMappings: app.ports,
  };
  return { ...json, uris, ports: app.ports.map(({ servicePort }) => servicePort), container: { ...(json["container"] as Json), docker } };
}
