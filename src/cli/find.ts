/** What a person names by its id, the beginning of it, or its host: the same way for every command. */
import { cleanText } from "../util/base/clean-text.ts";
import { MesarchError } from "../util/base/errors.ts";
import { idsNamed } from "../core/model/ids.ts";
import type { AgentView, FrameworkView } from "../wire/gen/mesarch/v1/operator.ts";
import { agentRow, frameworkRow, type AgentRow, type FrameworkRow } from "./output/views.ts";

/** A list of this many says what is meant as well as a longer one. */
const EXAMPLES = 5;

/** Throws "not_found", and "invalid" where several are meant. */
export function findAgent(agents: readonly AgentView[], named: string): AgentRow {
  return theOne("agent", named, agentsNamed(agents.map(agentRow), named));
}

/** Throws like `findAgent`. */
export function findFramework(frameworks: readonly FrameworkView[], named: string): FrameworkRow {
  return theOne("framework", named, rowsNamed(frameworks.map(frameworkRow), named));
}

/** By id, or those of a host that still count: an agent that was given up may have a successor there. */
function agentsNamed(agents: readonly AgentRow[], named: string): readonly AgentRow[] {
  const byId = rowsNamed(agents, named);
  if (byId.length === 1 && byId[0]!.id === cleanText(named)) return byId;
  const onHost = agents.filter(({ hostname }) => hostname !== "" && hostname === cleanText(named));
  const counting = onHost.filter(({ state }) => state !== "gone");
  return [...new Set([...byId, ...(counting.length > 0 ? counting : onHost)])];
}

function rowsNamed<R extends { readonly id: string }>(rows: readonly R[], named: string): readonly R[] {
  const byId = new Map(rows.map((row) => [row.id, row]));
  return idsNamed(byId, named).map((id) => byId.get(id)!);
}

function theOne<R extends { readonly id: string }>(what: string, named: string, found: readonly R[]): R {
  if (found.length === 1) return found[0]!;
  const remedy = `See: mesarch ${what} list`;
  if (found.length === 0) throw new MesarchError("not_found", `there is no ${what} "${named}"`, { remedy });
  const examples = found.slice(0, EXAMPLES).map(({ id }) => id);
  throw new MesarchError("invalid", `"${named}" matches several: ${examples.join(", ")}${found.length > EXAMPLES ? ", …" : ""}`, { remedy });
}
