/** `mesarch task exec` and `task attach`: from a container to this terminal and back, by the agent that runs it. */
import { randomUUID } from "node:crypto";
import { onAbort } from "../../async/abort.ts";
import { MesarchError } from "../../base/errors.ts";
import { hostPort, parseHostPort } from "../../model/host-port.ts";
import { AgentContainers, type InputStream, type OutputPart } from "../../sdk/operator/agent-containers.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { isTerminal, taskStateName } from "../../sdk/tasks/tasks.ts";
import type { AgentView, TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { CommandInfo, ContainerID } from "../../wire/gen/mesos/v1/mesos.ts";
import { untilDetached } from "./detach-keys.ts";
import { Exit } from "../exit-codes.ts";
import { type Io, stopSignal, writeOn } from "../io.ts";

/** Where a task runs. */
export interface TaskPlace {
  readonly taskId: string;
  /** host:port of the agent's HTTP API. */
  readonly agent: string;
  readonly containerId: ContainerID;
}

export interface ExecOptions {
  readonly words: readonly string[];
  /** What comes from standard input goes to the command. */
  readonly interactive: boolean;
  /** The command has a terminal. */
  readonly tty: boolean;
}

/** At the address of its HTTP API. */
export type OpenAgent = (address: string) => Promise<AgentContainers>;

const NUMBERS = { SIGINT: 2, SIGTERM: 15 } as const;

/** Masters are asked only this: from here on they may come and go. */
export async function placeOf(operator: OperatorClient, id: string): Promise<TaskPlace> {
  return placeIn(await operator.task(id), () => operator.agents());
}

export async function placeIn(task: TaskView, agents: () => Promise<readonly AgentView[]>): Promise<TaskPlace> {
  const { record, shownState, agentAddress, agentHttpPort } = task;
  const { agentId = "", launchId = "", runId = launchId, status, info } = record ?? {};
  const taskId = info?.taskId?.value ?? launchId;
  const state = taskStateName(shownState);
  if (isTerminal(shownState)) throw new MesarchError("conflict", `task ${taskId} has ended (${state})`);
  const at = parseHostPort(agentAddress);
  if (at === undefined || status?.containerStatus === undefined) {
    throw new MesarchError("unavailable", `task ${taskId} is not running yet (${state})`, { remedy: "Try again in a moment." });
  }
  // An older master does not tell it with the task.
  const port = agentHttpPort ?? (await agents()).find((each) => each.id === agentId)?.record?.info?.port ?? 0;
  if (port === 0) {
    throw new MesarchError("refused", `agent ${agentId} has its HTTP API disabled, which is needed to reach its tasks`, {
      remedy: `Restart the agent at ${agentAddress} with --http-port.`,
    });
  }
  return { taskId, agent: hostPort(at.host, port), containerId: status.containerStatus.containerId ?? { value: runId } };
}

/** Resolves with the exit code of the command. */
export async function execIn(
  { agent, containerId: parent }: TaskPlace,
  open: OpenAgent,
  { words, interactive, tty }: ExecOptions,
  io: Io,
): Promise<number> {
  mustHaveTerminal(io, tty);
  using containers = await open(agent);
  const containerId = { value: randomUUID(), parent };
  const ending = new AbortController();
  using stack = new DisposableStack();
  stack.defer(() => ending.abort());
  const output = await containers.session(
    containerId,
    commandOf(words, tty ? io.env["TERM"] : undefined),
    tty ? io.stdin.size() : undefined,
    ending.signal,
  );
  const input = containers.input(containerId);
  // It may have ended before anything could be said to it.
  input.over.catch(() => {});
  if (tty) resizing(io, input, stack);
  else stack.use(forwardSignals(io, (signal) => containers.kill(containerId, signal), ending));
  if (interactive) {
    if (tty) stack.use(io.stdin.raw());
    void pour(io.stdin.read(), input, !tty);
  } else if (!tty) input.end();
  try {
    await show(output, io, ending.signal);
    return exitCode(await containers.wait(containerId, ending.signal));
  } catch (error) {
    throw ending.signal.aborted ? ending.signal.reason : error;
  }
}

/** Resolves with the exit code of the task, or with 0 when it was left alone. */
export async function attachTo({ taskId, agent, containerId }: TaskPlace, open: OpenAgent, interactive: boolean, io: Io): Promise<number> {
  using containers = await open(agent);
  const ending = new AbortController();
  using stack = new DisposableStack();
  stack.defer(() => ending.abort());
  const output = await containers.output(containerId, ending.signal).catch((error: unknown) => {
    const hasNone = error instanceof MesarchError && error.message.startsWith("I/O switchboard server was disabled");
    if (!hasNone) throw error;
    throw new MesarchError("refused", `task ${taskId} has no terminal to attach to`, {
      remedy: `Read its output with "mesarch task logs -f ${taskId}", or run a shell in its environment with "mesarch task exec -it ${taskId} -- sh".`,
    });
  });
  let isDetached = false;
  const detach = (): void => {
    isDetached = true;
    ending.abort();
  };
  using stop = stopSignal(io);
  stack.defer(onAbort(stop.signal, detach));
  if (interactive) {
    const input = containers.input(containerId);
    stack.defer(() => input.detach());
    input.over.catch((error: unknown) => void (ending.signal.aborted || ending.abort(error)));
    if (io.stdin.isTTY) {
      io.stderr.write(`attached to ${taskId}; Ctrl-P Ctrl-Q detaches\n`);
      stack.use(io.stdin.raw());
      resizing(io, input, stack);
    }
    void pour(untilDetached(io.stdin.read(), detach), input, false);
  }
  try {
    await show(output, io, ending.signal);
    return exitCode(await containers.wait(containerId, ending.signal));
  } catch (error) {
    if (isDetached) return 0;
    throw ending.signal.aborted ? ending.signal.reason : error;
  }
}

function mustHaveTerminal(io: Io, tty: boolean): void {
  if (!tty || io.stdin.isTTY) return;
  throw new MesarchError("invalid", "-t requires standard input to be a terminal", {
    remedy: "Omit -t in scripts and pipelines.",
  });
}

/** The command's own size is that of the terminal here, from now on. */
function resizing(io: Io, input: InputStream, stack: DisposableStack): void {
  input.resize(io.stdin.size());
  stack.defer(io.stdin.onResize(() => input.resize(io.stdin.size())));
}

/** The first Ctrl-C is the command's, which may take its time; another one ends the connection and with it the command. */
function forwardSignals(io: Io, send: (signal: number) => Promise<void>, ending: AbortController): Disposable {
  let wasAsked = false;
  const release = io.onStop((signal) => {
    if (wasAsked) ending.abort(new Exit(128 + NUMBERS[signal]));
    else void send(NUMBERS[signal]).catch(() => ending.abort(new Exit(128 + NUMBERS[signal])));
    wasAsked = true;
  });
  return { [Symbol.dispose]: release };
}

async function pour(from: AsyncIterable<Uint8Array>, input: InputStream, hasEnd: boolean): Promise<void> {
  for await (const data of from) await input.write(data);
  if (hasEnd) input.end();
}

async function show(output: AsyncIterable<OutputPart>, io: Io, signal: AbortSignal): Promise<void> {
  for await (const { from, data } of output) await writeOn(io[from], data, signal);
}

/** A single word is a line for a shell, as in `mesarch run`. */
function commandOf(words: readonly string[], terminal: string | undefined): CommandInfo {
  const [value = ""] = words;
  const environment = terminal === undefined ? undefined : { variables: [{ name: "TERM", value: terminal }] };
  return words.length === 1
    ? { shell: true, value, arguments: [], uris: [], environment }
    : { shell: false, value, arguments: [...words], uris: [], environment };
}

/** As a shell tells a status of wait(2). */
function exitCode(status: number | undefined): number {
  if (status === undefined) throw new MesarchError("unavailable", "the command's exit status is unknown: its agent lost track of it");
  const signal = status & 0x7f;
  return signal === 0 ? (status >> 8) & 0xff : 128 + signal;
}
