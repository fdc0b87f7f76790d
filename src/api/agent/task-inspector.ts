/** Gives one caller the logs, files, usage and terminals of an agent's tasks, by launch id. `facts` applies the caller's permissions. */
import { MesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { FileEntry, FilePart, StreamRecord, UsageSample } from "../../core/model/browser/task-relay.ts";
import type { WindowSize } from "../../core/interfaces/containers.ts";
import type { LaunchedContainers } from "../../core/interfaces/launched-containers.ts";
import type { TaskLogs } from "../../core/interfaces/task-logs.ts";
import type { OpenedFile } from "../../core/interfaces/virtual-files.ts";
import type { ReadLogRequest } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import { type CommandInfo, ContainerInfo_Type as ContainerType } from "../../wire/gen/mesos/v1/mesos.ts";
import { type AgentFacts, containerUsage } from "./agent-operator.ts";
import { Denied } from "../permission.ts";
import type { TerminalSession, TerminalSessions } from "./terminal-sessions.ts";

/** The parts of the agent that are the same for all callers. */
export interface TaskSources {
  readonly agentId: () => string;
  readonly runOf: (launchId: string) => string;
  readonly sandbox: (runId: string) => string;
  readonly logs: TaskLogs;
  readonly random: Random;
  readonly terminals: TerminalSessions;
}

/** A browser always sends UTF-8. If the task's locale is another one, or is not installed, bash would take `ü` for editing keys. */
const START_SHELL = `stty iutf8 2> /dev/null
command -v bash > /dev/null || exec sh
bash -c '[ \${#0} = 1 ]' ü 2> /dev/null || export LC_CTYPE=C.UTF-8 \${LC_ALL:+LC_ALL=C.UTF-8}
exec bash`;

const SHELL: CommandInfo = {
  shell: true,
  value: START_SHELL,
  arguments: [],
  uris: [],
  environment: { variables: [{ name: "TERM", value: "xterm-256color" }] },
};

/** File types by the upper four bits of a mode. */
const FILE_TYPES: Readonly<Record<number, FileEntry["type"]>> = { 4: "directory", 8: "file" };

export class TaskInspector {
  readonly #facts: AgentFacts;
  readonly #sources: TaskSources;
  readonly #caller: Caller;
  readonly #runId: string;

  constructor(facts: AgentFacts, sources: TaskSources, caller: Caller, launchId: string) {
    this.#caller = caller;
    this.#facts = facts;
    this.#sources = sources;
    this.#runId = sources.runOf(launchId);
  }

  async files(path: string): Promise<FileEntry[]> {
    return (await this.#facts.files.list(this.#inSandbox(path))).map(({ path: full = "", mode = 0, size = 0n, mtime, uid = "" }) => ({
      name: full.slice(full.lastIndexOf("/") + 1),
      type: FILE_TYPES[mode >> 12] ?? "other",
      size: Number(size),
      modifiedMs: Number((mtime?.nanoseconds ?? 0n) / 1_000_000n),
      owner: uid,
    }));
  }

  async file(path: string, offset: number): Promise<FilePart> {
    const { size, data } = await this.#facts.files.read(this.#inSandbox(path), offset, undefined);
    return { size, data: base64(data) };
  }

  open(path: string): Promise<OpenedFile> {
    return this.#facts.files.open(this.#inSandbox(path));
  }

  async usage(): Promise<UsageSample> {
    const usage = await containerUsage(this.#facts, this.#runId);
    if (usage === undefined) throw new MesarchError("not_found", "the agent has no usage of this task: it is not running, or cannot be measured");
    const { timestamp = 0, cpusUserTimeSecs, cpusSystemTimeSecs = 0, cpusSoftLimit } = usage;
    const number = (value: bigint | undefined): number | undefined => (value === undefined ? undefined : Number(value));
    return {
      atMs: timestamp * 1_000,
      cpuSeconds: cpusUserTimeSecs === undefined ? undefined : cpusUserTimeSecs + cpusSystemTimeSecs,
      cpus: cpusSoftLimit,
      memoryBytes: number(usage.memRssBytes),
      memoryLimitBytes: number(usage.memLimitBytes),
      diskBytes: number(usage.diskUsedBytes),
      diskLimitBytes: number(usage.diskLimitBytes),
    };
  }

  /** Starts a shell in the task's environment, and returns the terminal's id. */
  async openTerminal(windowSize: WindowSize): Promise<string> {
    const id = this.#sources.random.hex(16);
    const name = this.#sessionName(id);
    const container = { type: ContainerType.MESOS, volumes: [], networkInfos: [], ttyInfo: { windowSize } };
    await this.#sources.terminals.open(name, this.#caller, async (signal) => {
      const output = await this.#containers().session({ name, command: SHELL, container, resources: [], limits: {} }, signal);
      if (output === undefined) throw new MesarchError("conflict", `container ${name} already exists`);
      return output;
    });
    return id;
  }

  readTerminal(id: string, from: number, signal: AbortSignal): AsyncIterable<StreamRecord> {
    const [containers, name] = [this.#containers(), this.#sessionName(id)];
    const chunks = this.#terminal(id).read(from, signal);
    return (async function* (): AsyncGenerator<StreamRecord, void> {
      yield { type: "session", id };
      for await (const { offset, data } of chunks) yield { type: "output", offset, data: base64(data) };
      yield { type: "end", status: (await containers.wait(name, signal)).exitStatus };
    })();
  }

  /** Throws if the caller has lost its permission since it opened the terminal. A shell that has exited may still have output. */
  async authorizeResume(id: string, signal: AbortSignal): Promise<void> {
    // The result is not read, so this attaches nothing.
    await this.#containers()
      .output(this.#sessionName(id), signal)
      .catch((error: unknown) => {
        if (error instanceof Denied) throw error;
      });
  }

  /** Writes to a terminal. Empty data sets its size instead. While the shell does not read, further input is refused with `conflict`. */
  async input(id: string, size: WindowSize, offset: number, data: Uint8Array): Promise<void> {
    const terminal = this.#terminal(id);
    using input = await this.#containers().input(this.#sessionName(id));
    await (data.length === 0 ? input.resize(size) : input.write(terminal.takeInput(offset, data)));
  }

  closeTerminal(id: string): void {
    this.#terminal(id).close();
  }

  #terminal(id: string): TerminalSession {
    return this.#sources.terminals.find(this.#sessionName(id), this.#caller);
  }

  #containers(): LaunchedContainers {
    const { launched } = this.#facts;
    if (launched !== undefined) return launched;
    throw new MesarchError("refused", "this agent does not allow terminals", { remedy: "Start it without --no-allow-exec." });
  }

  #sessionName(id: string): string {
    return `${this.#runId}.terminal-${id}`;
  }

  #inSandbox(path: string): string {
    return `${this.#sources.sandbox(this.#runId)}/${path}`;
  }
}

/** The caller must have been authorized for the sandbox. */
export async function* logRecords(logs: TaskLogs, request: ReadLogRequest, signal: AbortSignal): AsyncGenerator<StreamRecord, void> {
  for await (const { data, offset, rotated } of logs.read(request, signal)) yield { type: "log", data: base64(data), offset, rotated };
  yield { type: "end" };
}

function base64({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("base64");
}
