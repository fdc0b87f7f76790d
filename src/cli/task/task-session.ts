/** `mesarch task exec` and `task attach`: connects this terminal to a container, through the agent that runs it. */
import { randomUUID } from "node:crypto";
import { onAbort } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { hostPort, parseHostPort } from "../../core/model/network/host-port.ts";
import { AgentContainers, type InputStream, type OutputPart } from "../../sdk/operator/agent-containers.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { isTerminal, taskStateName } from "../../sdk/tasks/tasks.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import type { CommandInfo, ContainerID } from "../../wire/gen/mesos/v1/mesos.ts";
import { untilDetached } from "./detach-keys.ts";
import { Exit } from "../exit-codes.ts";
import { type Io, stopSignal, writeOn } from "../io.ts";

/** Where a task runs. */
export interface TaskLocation {
  readonly taskId: string;
  /** host:port of the agent's HTTP API. */
  readonly agent: string;
  readonly containerId: ContainerID;
  readonly hasTerminal?: boolean;
}

export interface ExecOptions {
  readonly argv: readonly string[];
  /** Whether standard input is forwarded to the command. */
  readonly interactive: boolean;
  /** Whether the command gets a pseudo-terminal. */
  readonly tty: boolean;
}

/** Connects to an agent, given the address of its HTTP API. */
export type OpenAgent = (address: string) => Promise<AgentContainers>;

const SIGNAL_NUMBERS = { SIGINT: 2, SIGTERM: 15 } as const;

/** Locates a task. This is a session's only use of the masters, so a later failover does not affect it. */
export async function locateTask(operator: OperatorClient, id: string): Promise<TaskLocation> {
  return taskLocation(await operator.task(id));
}

export function taskLocation(task: TaskView): TaskLocation {
  const { record, shownState, agentAddress, agentHttpPort: port = 0 } = task;
  const { agentId = "", launchId = "", runId = launchId, status, info } = record ?? {};
  const taskId = info?.taskId?.value ?? launchId;
  const state = taskStateName(shownState);
  if (isTerminal(shownState)) throw new MesarchError("conflict", `task ${taskId} has ended (${state})`);
  const at = parseHostPort(agentAddress);
  if (at === undefined || status?.containerStatus === undefined) {
    throw new MesarchError("unavailable", `task ${taskId} is not running yet (${state})`, { remedy: "Try again in a moment." });
  }
  if (port === 0) {
    throw new MesarchError("refused", `agent ${agentId} has its HTTP API disabled, which is needed to reach its tasks`, {
      remedy: `Restart the agent at ${agentAddress} with --http-port.`,
    });
  }
  const hasTerminal = (info?.container ?? info?.executor?.container)?.ttyInfo !== undefined;
  return { taskId, agent: hostPort(at.host, port), containerId: status.containerStatus.containerId ?? { value: runId }, hasTerminal };
}

/** Resolves with the exit code of the command. */
export async function execIn(
  { agent, containerId: parent }: TaskLocation,
  open: OpenAgent,
  { argv, interactive, tty }: ExecOptions,
  io: Io,
): Promise<number> {
  mustHaveTerminal(io, tty);
  using containers = await open(agent);
  const containerId = { value: randomUUID(), parent };
  const controller = new AbortController();
  using stack = new DisposableStack();
  stack.defer(() => controller.abort());
  const output = await containers.session(
    containerId,
    commandOf(argv, tty ? io.env["TERM"] : undefined),
    tty ? io.stdin.size() : undefined,
    controller.signal,
  );
  const input = containers.input(containerId);
  // The command may exit before any input is sent to it.
  input.closed.catch(() => {});
  if (tty) forwardResizes(io, input, stack);
  else stack.use(forwardSignals(io, (signal) => containers.kill(containerId, signal), controller));
  if (interactive) {
    if (tty) stack.use(io.stdin.raw());
    void pipeInput(io.stdin.read(), input, !tty);
  } else if (!tty) input.end();
  try {
    await pipeOutput(output, io, controller.signal);
    return exitCode(await containers.wait(containerId, controller.signal));
  } catch (error) {
    throw controller.signal.aborted ? controller.signal.reason : error;
  }
}

/** Resolves with the exit code of the task, or with 0 after detaching. */
export async function attachTo(
  { taskId, agent, containerId, hasTerminal }: TaskLocation,
  open: OpenAgent,
  interactive: boolean,
  io: Io,
): Promise<number> {
  using containers = await open(agent);
  const controller = new AbortController();
  using stack = new DisposableStack();
  stack.defer(() => controller.abort());
  const output = await containers.output(containerId, controller.signal).catch((error: unknown) => {
    const isDenied = error instanceof MesarchError && (error.code === "refused" || error.code === "unauthenticated");
    if (hasTerminal !== false || isDenied) throw error;
    throw new MesarchError("refused", `task ${taskId} has no terminal to attach to`, {
      remedy: `Read its output with "mesarch task logs -f ${taskId}", or run a shell in its environment with "mesarch task exec -it ${taskId} -- sh".`,
    });
  });
  let isDetached = false;
  const detach = (): void => {
    isDetached = true;
    controller.abort();
  };
  using stop = stopSignal(io);
  stack.defer(onAbort(stop.signal, detach));
  if (interactive) {
    const input = containers.input(containerId);
    stack.defer(() => input.detach());
    input.closed.catch((error: unknown) => void (controller.signal.aborted || controller.abort(error)));
    if (io.stdin.isTTY) {
      io.stderr.write(`attached to ${taskId}; Ctrl-P Ctrl-Q detaches\n`);
      stack.use(io.stdin.raw());
      forwardResizes(io, input, stack);
    }
    void pipeInput(untilDetached(io.stdin.read(), detach), input, false);
  }
  try {
    await pipeOutput(output, io, controller.signal);
    return exitCode(await containers.wait(containerId, controller.signal));
  } catch (error) {
    if (isDetached) return 0;
    throw controller.signal.aborted ? controller.signal.reason : error;
  }
}

function mustHaveTerminal(io: Io, tty: boolean): void {
  if (!tty || io.stdin.isTTY) return;
  throw new MesarchError("invalid", "-t requires standard input to be a terminal", {
    remedy: "Omit -t in scripts and pipelines.",
  });
}

/** Keeps the size of the remote terminal equal to that of the local one. */
function forwardResizes(io: Io, input: InputStream, stack: DisposableStack): void {
  input.resize(io.stdin.size());
  stack.defer(io.stdin.onResize(() => input.resize(io.stdin.size())));
}

/** Forwards the first signal to the command, which may take time to exit. A second one closes the connection, which kills the command. */
function forwardSignals(io: Io, send: (signal: number) => Promise<void>, controller: AbortController): Disposable {
  let wasSignalled = false;
  const release = io.onStop((signal) => {
    if (wasSignalled) controller.abort(new Exit(128 + SIGNAL_NUMBERS[signal]));
    else void send(SIGNAL_NUMBERS[signal]).catch(() => controller.abort(new Exit(128 + SIGNAL_NUMBERS[signal])));
    wasSignalled = true;
  });
  return { [Symbol.dispose]: release };
}

async function pipeInput(from: AsyncIterable<Uint8Array>, input: InputStream, forwardsEof: boolean): Promise<void> {
  for await (const data of from) await input.write(data);
  if (forwardsEof) input.end();
}

async function pipeOutput(output: AsyncIterable<OutputPart>, io: Io, signal: AbortSignal): Promise<void> {
  for await (const { from, data } of output) await writeOn(io[from], data, signal);
}

/** A single argument is run by a shell, as in `mesarch run`. */
function commandOf(argv: readonly string[], terminal: string | undefined): CommandInfo {
  const [value = ""] = argv;
  const environment = terminal === undefined ? undefined : { variables: [{ name: "TERM", value: terminal }] };
  return argv.length === 1
    ? { shell: true, value, arguments: [], uris: [], environment }
    : { shell: false, value, arguments: [...argv], uris: [], environment };
}

/** Converts a wait(2) status to an exit code, as a shell does. */
function exitCode(status: number | undefined): number {
  if (status === undefined) throw new MesarchError("unavailable", "the command's exit status is unknown: its agent lost track of it");
  const signal = status & 0x7f;
  return signal === 0 ? (status >> 8) & 0xff : 128 + signal;
}
