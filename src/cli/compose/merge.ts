/**
 * Merges Compose files. Mappings are merged key by key, lists are joined, and any other value replaces the earlier one. The readers
 * of `volumes`, `secrets` and the like then keep the last entry for each target.
 */
import { splitAssignment } from "../../core/model/containers/docker-values.ts";
import type { DocumentNode, Entry } from "../../frameworks/common/documents/document.ts";
import { isNull } from "./report.ts";

export const MERGE_TAGS: readonly string[] = ["!reset", "!override"];

/** These keys of a service may be a mapping, or a list of `NAME=value` or `NAME`. */
const MAPPINGS: readonly string[] = [
  "environment",
  "labels",
  "annotations",
  "sysctls",
  "depends_on",
  "networks",
  "deploy/labels",
  "build/args",
  "build/labels",
  "build/additional_contexts",
];
/** These may be a list or a single string. */
const LISTS: readonly string[] = ["env_file", "label_file", "dns", "dns_search", "tmpfs"];
/** These are replaced as a whole, even by null. */
const REPLACED = /^(?:command$|entrypoint$|healthcheck\/test$|environment\/|ulimits\/|x-mesarch\/routes$)/;

/** `path` leads from the root to the nodes. Returns undefined if the value is reset. */
export function merge(base: DocumentNode | undefined, override: DocumentNode, path: readonly string[]): DocumentNode | undefined {
  if (override.tag === "!reset") return undefined;
  const key = path[0] === "services" ? path.slice(2).join("/") : "";
  const node = { ...inLongForm(override, key), tag: undefined };
  const earlier = base === undefined || override.tag === "!override" || REPLACED.test(key) ? undefined : inLongForm(base, key);
  if (node.kind === "scalar") return isNull({ node }) ? (earlier ?? node) : node;
  if (node.kind === "list") {
    const items = [...(earlier?.kind === "list" ? earlier.items : []), ...node.items];
    return { ...node, items: items.filter(({ tag }) => tag !== "!reset") };
  }
  const entries = new Map(earlier?.kind === "object" ? earlier.entries : []);
  for (const [name, entry] of node.entries) {
    const value = merge(entries.get(name)?.value, entry.value, [...path, name]);
    if (value === undefined) entries.delete(name);
    else entries.set(name, { ...entry, value });
  }
  return { ...node, entries };
}

function inLongForm(node: DocumentNode, key: string): DocumentNode {
  const { position } = node;
  if (key === "build" && node.kind === "scalar" && node.value !== null) {
    return { kind: "object", position, entries: new Map([["context", { keyPosition: position, value: node }]]) };
  }
  if (node.kind === "scalar") return LISTS.includes(key) && node.value !== null ? { kind: "list", position, items: [node] } : node;
  if (node.kind === "object")
    return /^(?:build\/)?extra_hosts$/.test(key) ? { kind: "list", position, items: [...node.entries].flatMap(hostLines) } : node;
  if (!MAPPINGS.includes(key) || !node.items.every((item) => item.kind === "scalar")) return node;
  const entries = node.items.map((item): [string, Entry] => {
    const [name, value = null] = splitAssignment(String(item.value ?? ""));
    return [name, { keyPosition: item.position, value: { kind: "scalar", position: item.position, value } }];
  });
  return { kind: "object", position, entries: new Map(entries) };
}

function hostLines([name, { value }]: [string, Entry]): DocumentNode[] {
  const addresses = value.kind === "list" ? value.items : [value];
  return addresses.map((address) => (address.kind === "scalar" ? { ...address, value: `${name}=${address.value}` } : address));
}
