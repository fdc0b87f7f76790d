/** Looks up the names that complete a word. Any master may answer, so completion also works without a leader. */
import { Command } from "commander";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import { CHANNELS_PATH, type ChannelView } from "../../frameworks/services/features/notifications/channels/channel.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { type Client, withClient } from "../client.ts";
import { connectionOptions } from "../config/client-options.ts";
import { readContexts } from "../contexts/context-file.ts";
import { frameworkApi } from "../framework-api.ts";
import type { Io } from "../io.ts";
import { addOptions } from "../options.ts";
import { agentRow, frameworkRow } from "../output/views.ts";
import { taskRow } from "../output/tasks.ts";
import type { Candidate, NameKind } from "./expected.ts";
import { agentsMatching, frameworksMatching, tasksMatching } from "../search.ts";
import { timeoutSignal } from "../../util/async/abort.ts";

/** The shell is blocked for as long as a lookup takes. */
const LOOKUP_MS = 2_000;
const SEARCH = { allowStale: true, isPrefix: true };

type Lookup = (client: Client, prefix: string, signal: AbortSignal) => Promise<readonly Candidate[]>;

const lookups: Readonly<Record<Exclude<NameKind, "context">, Lookup>> = {
  task: async ({ operator }, prefix, signal) =>
    (await tasksMatching(operator, prefix, { ...SEARCH, signal })).map(taskRow).map(({ id, state }) => ({ value: id, description: state })),
  agent: async ({ operator }, prefix, signal) => {
    const rows = (await agentsMatching(operator, prefix, { ...SEARCH, signal })).map(agentRow);
    return rows.flatMap(({ id, hostname }) => [{ value: hostname }, { value: id, description: hostname }]);
  },
  host: async ({ operator }, prefix, signal) =>
    (await agentsMatching(operator, prefix, { ...SEARCH, signal })).map((view) => ({ value: agentRow(view).hostname })),
  framework: async ({ operator }, prefix, signal) => {
    const rows = (await frameworksMatching(operator, prefix, { ...SEARCH, signal })).map(frameworkRow);
    return rows.flatMap(({ id, name }) => [{ value: name }, { value: id, description: name }]);
  },
  role: async ({ operator }, _prefix, signal) => (await operator.roles({ signal })).map(({ role }) => ({ value: role })),
  store: async ({ operator }, _prefix, signal) => (await operator.stores({ allowStale: true, signal })).map(({ name }) => ({ value: name })),
  service: async (client, prefix, signal) => {
    const { body } = await frameworkApi(client, "services").call({ path: "/mesarch/v1/services", signal });
    // Commands accept an id without its leading slash.
    return (body as ServiceView[]).map(({ id }) => ({ value: prefix.startsWith("/") ? id : id.replace(/^\//, "") }));
  },
  channel: async (client, _prefix, signal) => {
    const { body } = await frameworkApi(client, "services").call({ path: CHANNELS_PATH, signal });
    return (body as ChannelView[]).map(({ name, kind }) => ({ value: name, description: kind }));
  },
  job: async (client, _prefix, signal) => {
    const { body } = await frameworkApi(client, "cron").call({ path: "/mesarch/v1/jobs", signal });
    return (body as JobView[]).map(({ name }) => ({ value: name }));
  },
};

/** `given` has the options on the line, which may name the cluster. The result may include names that do not begin with `prefix`. */
export async function lookUpNames(kind: NameKind, prefix: string, given: ReadonlyMap<string, string>, io: Io): Promise<readonly Candidate[]> {
  if (kind === "context") {
    return Array.from((await readContexts(io.env)).byName, ([value, { masters }]) => ({ value, description: masters.join(",") }));
  }
  const command = addOptions(new Command(), connectionOptions);
  for (const key of Object.keys(connectionOptions)) if (given.has(key)) command.setOptionValue(key, given.get(key));
  let names: readonly Candidate[] = [];
  await withClient(command, io, async (client) => {
    // A --timeout on the line may extend the limit, for a distant cluster.
    names = await lookups[kind](client, prefix, timeoutSignal(given.has("timeout") ? client.config.timeout : LOOKUP_MS));
  });
  return names;
}
