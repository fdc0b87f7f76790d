/** The fields that a response states twice: in the form since Marathon 1.5, and in a legacy form for older clients. */
import { documentOf, type DocumentNode } from "../../common/documents/document.ts";
import { Field } from "../../common/documents/field.ts";
import { fieldAt, withField } from "./field-paths.ts";
import { limits } from "./limits.ts";
import { readMappings } from "./read-networking.ts";
import { PORT_RANGE } from "./read-values.ts";

export interface Copy {
  readonly path: string;
  /** Returns the part that both copies can express, in a form that can be compared. */
  readonly read: (field: Field) => unknown;
}

export interface DuplicatedField {
  readonly modern: Copy;
  readonly legacy: Copy;
  /** Whether an empty legacy copy removes the entries. Default false: clients empty the legacy lists of ports to avoid a conflict. */
  readonly canBeEmptied?: boolean;
  /** Default: every app. */
  readonly appliesTo?: (app: Field) => boolean;
  /** Returns the modern copy with the changes of the legacy one. Undefined removes it. */
  readonly adopt: (modern: Field, legacy: Field) => DocumentNode | undefined;
}

const NETWORK_MODES = { HOST: "host", BRIDGE: "container/bridge", USER: "container" } as const;
const PORTS: Copy = { path: "ports", read: portNumbers };

/** They are resolved in this order, because the network decides which list `ports` repeats. */
export const DUPLICATED_FIELDS: readonly DuplicatedField[] = [
  {
    modern: { path: "fetch", read: urisOf },
    legacy: { path: "uris", read: urisOf },
    canBeEmptied: true,
    adopt: (fetch, uris) => {
      // One URI can be fetched to several paths, so each entry of `fetch` is used once.
      const unused = Map.groupBy(fetch.list(limits.artifacts), uriOf);
      return listOf(uris.list(limits.artifacts).map((entry) => unused.get(uriOf(entry))?.shift() ?? entry));
    },
  },
  {
    modern: { path: "networks", read: networkMode },
    legacy: { path: "container.docker.network", read: dockerNetworkMode },
    // The name of a USER network is in `ipAddress`.
    appliesTo: (app) => app.has("networks") || fieldAt(app, "ipAddress")?.isEmpty !== false,
    adopt: (_networks, network) => (dockerNetworkMode(network) === "container" ? undefined : documentOf([{ mode: dockerNetworkMode(network) }])),
  },
  {
    modern: { path: "container.portMappings", read: mappingsOf },
    legacy: { path: "container.docker.portMappings", read: mappingsOf },
    adopt: (_modern, legacy) => legacy.node,
  },
  {
    modern: { path: "portDefinitions", read: (field) => portNumbers(field, "port") },
    legacy: PORTS,
    appliesTo: (app) => isOnHostNetwork(app) || fieldAt(app, "portDefinitions")?.isEmpty === false,
    adopt: (definitions, ports) => renumbered(definitions, "port", ports),
  },
  {
    modern: { path: "container.portMappings", read: (field) => portNumbers(field, "servicePort") },
    legacy: PORTS,
    appliesTo: (app) => !isOnHostNetwork(app) && lengthOf(app, "container.portMappings") === lengthOf(app, "ports"),
    adopt: (mappings, ports) => renumbered(mappings, "servicePort", ports),
  },
];

function urisOf(field: Field): string[] {
  return field.list(limits.artifacts).map(uriOf);
}

function uriOf(entry: Field): string {
  return (fieldAt(entry, "uri") ?? entry).string();
}

function networkMode(networks: Field): string {
  const [first] = networks.isEmpty ? [] : networks.list(limits.entries);
  return first === undefined ? "host" : (fieldAt(first, "mode")?.string().toLowerCase() ?? "container");
}

function dockerNetworkMode(network: Field): string {
  return NETWORK_MODES[network.oneOf(["HOST", "BRIDGE", "USER"])];
}

function isOnHostNetwork(app: Field): boolean {
  const networks = fieldAt(app, "networks");
  return networks === undefined ? !app.has("ipAddress") : networkMode(networks) === "host";
}

/** A missing host port differs from 0 on a named network, so it is compared as it was written. */
function mappingsOf(field: Field): unknown {
  return [readMappings(field, true), field.list(limits.ports).map((entry) => entry.has("hostPort"))];
}

function lengthOf(app: Field, path: string): number | undefined {
  return fieldAt(app, path)?.list(limits.ports).length;
}

function portNumbers(field: Field, key?: string): number[] {
  return field.list(limits.ports).map((entry) => (key === undefined ? entry : fieldAt(entry, key))?.integer(PORT_RANGE) ?? 0);
}

/** A port keeps its name and labels: each number takes the entry that has it, or else the next entry whose number is gone. */
function renumbered(list: Field, key: string, ports: Field): DocumentNode {
  const [entries, numbers] = [list.list(limits.ports), portNumbers(ports)];
  const oldNumbers = portNumbers(list, key);
  const byNumber = Map.groupBy(entries, (_, index) => oldNumbers[index]);
  const matched = numbers.map((number) => byNumber.get(number)?.shift());
  const unused = entries.filter((entry) => !matched.includes(entry));
  return listOf(numbers.map((number, index) => matched[index] ?? withField(unused.shift() ?? new Field(documentOf({})), key, documentOf(number))));
}

function listOf(entries: readonly Field[]): DocumentNode {
  return { kind: "list", position: undefined, items: entries.map(({ node }) => node) };
}
