/** Reads `depends_on` and `links`, which connect the services of a project. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import { addAlias } from "./networks.ts";
import { idPartOf } from "./values.ts";

type Drafts = ReadonlyMap<string, Draft>;
/** The services that one service depends on, each with the field that declares it. */
type Edges = Map<Draft, Field>;

/** `drafts` has the services of the active profiles. Those whose completion is awaited become release steps. */
export function readDependencies(drafts: Drafts): void {
  const graph = new Map(drafts.values().map((draft) => [draft, edgesOf(draft, drafts)]));
  const finished = new Set<Draft>();
  const visit = (draft: Draft, path: readonly Draft[]): void => {
    if (finished.has(draft)) return;
    for (const [next, field] of graph.get(draft)!) {
      if (path.includes(next)) {
        const cycle = [...path.slice(path.indexOf(next)), next].map(({ name }) => name).join(" -> ");
        draft.project.report.refuse(field, `completes the cycle ${cycle}`, "Remove one of these dependencies.");
      } else visit(next, [...path, next]);
    }
    finished.add(draft);
  };
  for (const [draft, edges] of graph) {
    visit(draft, [draft]);
    draft.fields["dependencies"] = Array.from(edges.keys(), ({ name }) => idPartOf(name));
    const started = edges.entries().filter(([other, field]) => awaitsOnlyStart(draft, other, field));
    draft.fields["awaitOnlyStartOf"] = Array.from(started, ([{ name }]) => idPartOf(name));
  }
}

/** Docker would repeat a step with a restart policy until `other` is ready. Here it runs once, so it waits for the health check. */
function awaitsOnlyStart(draft: Draft, other: Draft, entry: Field): boolean {
  const isRepeatedStep = isStep(draft) && (scalarAt(draft.keys.self, "restart") ?? "no") !== "no";
  return !isStep(other) && mayHaveCheck(other) && scalarAt(entry, "condition") !== "service_healthy" && !isRepeatedStep;
}

function isStep({ kind, keys }: Draft): boolean {
  return kind === "step" || scalarAt(keys.self, "deploy.mode") === "replicated-job";
}

function scalarAt(field: Field, key: string): unknown {
  const node = fieldAt(field, key)?.node;
  return node?.kind === "scalar" ? node.value : undefined;
}

/** Unless the file disables it, the image may have one. */
function mayHaveCheck({ keys }: Draft): boolean {
  return String(scalarAt(keys.self, "healthcheck.disable")) !== "true" || fieldAt(keys.self, "x-mesarch.healthChecks") !== undefined;
}

function edgesOf({ keys, links, project: { report } }: Draft, drafts: Drafts): Edges {
  const edges: Edges = new Map();
  const add = (name: string, field: Field): Draft => {
    const other = drafts.get(name) ?? field.refuse(`there is no active service ${name}`, "Correct the name, or enable its profile with --profile.");
    if (!edges.has(other)) edges.set(other, field);
    return other;
  };
  const readEntry = (name: string, field: Field): void =>
    report.object(field, (entry) => {
      const condition = entry.get("condition")?.oneOf(["service_started", "service_healthy", "service_completed_successfully"]);
      if (entry.flag("restart") === true) entry.withoutEffect("restart", "After an update of the dependency, run mesarch service restart.");
      if (entry.flag("required") === false && !drafts.has(name)) return;
      const other = add(name, field);
      if (condition === "service_completed_successfully") other.kind = "step";
      if (condition === "service_healthy" && !mayHaveCheck(other)) {
        report.warn(field, `waits only until ${name} runs, because its healthcheck is disabled`, `Give ${name} a healthcheck.`);
      }
    });
  for (const [name, field] of keys.entries("depends_on")) report.attempt(() => readEntry(name, field));
  keys.list("links", (entry) => {
    const [name = "", alias] = entry.string().split(":");
    const other = add(name, entry);
    if (alias !== undefined) links.set(addAlias(other, entry, alias, []), other.id);
  });
  return edges;
}
