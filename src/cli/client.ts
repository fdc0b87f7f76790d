/** What the commands that talk to a cluster have in common. */
import type { Command } from "commander";
import type { BearerToken } from "../sdk/delegation/api-client.ts";
import { tokenCredentials } from "../security/channel-credentials.ts";
import { abortable, timeoutSignal } from "../util/async/abort.ts";
import { answerOptions, checkClient, clientOptions, type ClientConfig } from "./config/client-options.ts";
import type { Declarations, Values } from "./config/declare.ts";
import { OperatorClient } from "../sdk/operator/operator.ts";
import { traceOfEnvironment } from "../sdk/tracing.ts";
import type { Io } from "./io.ts";
import { deployToken } from "./security/deploy-token.ts";
import { mastersCache } from "./user-cache.ts";
import { addOptions, compileOptions } from "./options.ts";
import { userIdentity } from "./security/user-identity.ts";
import { renderDocument, renderList, type Kind } from "./output/render.ts";
import { scaled } from "../util/async/timeout.ts";

export interface Client {
  readonly config: ClientConfig;
  readonly operator: OperatorClient;
  /** Set if the command runs with a deploy token. */
  readonly bearer?: BearerToken | undefined;
  /** No option, context or login names the masters. */
  readonly hasDefaultMasters?: boolean;
  readonly io: Io;
  /** A list on standard output, in the wanted form. */
  list<T extends object>(kind: Kind<T>, rows: readonly T[]): Promise<void>;
  /** A single thing on standard output. */
  document(value: object): Promise<void>;
  /** What came of an order: for people on standard error, for programs a document. */
  done(order: string, id: string, message: string): Promise<void>;
  /** A line on standard error. */
  note(line: string): void;
}

/** Given to the certificate of the user, if it is being renewed. */
const RENEWAL_MS = 3_000;
/** Only what every client has comes from the environment: MESARCH_AGENT and the like belong to nobody. */
const sources = { env: Object.keys(clientOptions) };

/** Adds the options such a command has: its own, and those of `clientOptions` that it heeds. */
export function clientCommand(command: Command, heeded: Partial<typeof clientOptions> = answerOptions, own: Declarations = {}): Command {
  return addOptions(command, { ...own, ...heeded }, sources);
}

/** Runs `action` with a client made from the command's options, and with the values of its own; lets go of it afterwards. */
export async function withClient<D extends Declarations = {}>(
  command: Command,
  io: Io,
  action: (client: Client, given: Values<D>) => Promise<void>,
  own: D = {} as D,
): Promise<void> {
  const declarations: Declarations = { ...clientOptions, ...own };
  const { values, origins } = await compileOptions(command, declarations, io, (all) => checkClient(all as unknown as ClientConfig), sources);
  const config = values as unknown as ClientConfig;
  const form = config.output;
  const note = (line: string): void => void io.stderr.write(`${line}\n`);
  const onNoLeader = (said: string): void => note(`waiting for a leader: ${said}`);
  const bearer = await deployToken(config, io.env);
  using operator = new OperatorClient({
    masters: config.masters,
    timeoutMs: config.timeout,
    onNoLeader,
    mastersFile: mastersCache(io.env),
    ...(bearer ? { credentials: tokenCredentials(bearer.ca, `Bearer ${bearer.token}`) } : { identity: userIdentity(config.identity, io.env) }),
    trace: traceOfEnvironment(io.env),
  });
  const client: Client = {
    config,
    operator,
    bearer,
    hasDefaultMasters:
      origins["masters"] === "default" && config.context === undefined && String(config.masters) === String(clientOptions.masters.default),
    io,
    list: async (kind, rows) => void io.stdout.write(await renderList(kind, rows, form)),
    document: async (value) => void io.stdout.write(await renderDocument(value, form)),
    done: async (order, id, message) => {
      if (form === "json" || form === "yaml") io.stdout.write(await renderDocument({ kind: "Done", order, id, message }, form));
      else note(message);
    },
    note,
  };
  try {
    await action(client, values as unknown as Values<D>);
  } finally {
    await renewed(operator);
  }
}

/** To be awaited however a command ends: most are quicker than the renewal of their user's certificate, which ends with the process. */
export async function renewed(operator: OperatorClient): Promise<void> {
  await abortable(operator.settled(), timeoutSignal(scaled(RENEWAL_MS))).catch(() => {});
}
