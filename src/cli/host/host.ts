/** One host with its files and daemons, as the steps of setup and join use it. */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { type WorkPaths, workPaths } from "../../agent/checkpoint/paths.ts";
import { readRefusal } from "../../agent/checkpoint/refusal-file.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import { acceptsConnections } from "../../util/net/ports.ts";
import { hostPort, isAnyAddress } from "../../core/model/network/host-port.ts";
import { settingsOf } from "../config/compile.ts";
import { readConfigFile } from "../config/file.ts";
import { PORT_OPTIONS, type Settings, withSettings } from "./configs.ts";
import { etcdExitError } from "./etcd-exit.ts";
import { type Access, HostFiles, readText } from "./files.ts";
import type { HostDaemon, HostPaths } from "./layout.ts";
import { type HostRecord, recordText } from "./record.ts";
import { shellSupervisor } from "./shell-supervisor.ts";
import type { Supervisor } from "./supervisor.ts";
import { systemdSupervisor } from "./systemd-supervisor.ts";
import { logShowsOutdatedData, OutdatedMemberError } from "./outdated-member.ts";

const POLL_MS = 200;
const REPORT_MS = 10_000;
const CHECK_MS = 2_000;
const MAX_RESTARTS = 3;
const LOG_LINES = 6;

export interface HostContext {
  /** The limit for each wait. */
  readonly timeoutMs: number;
  readonly note: (line: string) => void;
}

export interface WantedFile extends Access {
  readonly path: string;
  readonly text: string;
}

/** An error that `until` does not retry. */
export class FinalError extends MesarchError {}

export class Host {
  readonly record: HostRecord;
  readonly paths: HostPaths;
  readonly files: HostFiles;
  readonly supervisor: Supervisor;
  readonly note: HostContext["note"];
  readonly timeoutMs: number;

  constructor(record: HostRecord, paths: HostPaths, { timeoutMs, note }: HostContext) {
    this.record = record;
    this.paths = paths;
    this.files = new HostFiles(paths.root === "/");
    this.supervisor = record.init === "systemd" ? systemdSupervisor(this.files, record.etcd) : shellSupervisor(paths, this.files, record.etcd);
    this.note = note;
    this.timeoutMs = timeoutMs;
  }

  async writeRecord(): Promise<void> {
    await this.files.write(this.paths.record, recordText(this.record), { mode: 0o644 });
  }

  withRecord(changes: Partial<HostRecord>): Host {
    return new Host({ ...this.record, ...changes }, this.paths, this);
  }

  /** Stops the daemons before a file changes. If the command is interrupted, the next run therefore starts them with the new files. */
  async install(daemons: readonly HostDaemon[], files: readonly WantedFile[]): Promise<void> {
    const present = await Promise.all(files.map(({ path }) => readText(path)));
    if (files.some(({ text }, index) => text !== present[index])) for (const daemon of daemons) await this.supervisor.stop(daemon);
    for (const file of files) await this.files.write(file.path, file.text, file);
  }

  async configure(daemon: HostDaemon, settings: Settings): Promise<void> {
    await this.install([daemon], [await this.configFile(daemon, settings)]);
  }

  /** Operators may add secrets to these files, so other users cannot read them. */
  async configFile(daemon: HostDaemon, settings: Settings): Promise<WantedFile> {
    const path = this.paths.config(daemon);
    return { path, text: withSettings(await readText(path), settings, path), mode: 0o640, reader: daemon };
  }

  /** Returns an option from the daemon's configuration file. */
  async setting(daemon: HostDaemon, option: string): Promise<string | undefined> {
    const path = this.paths.config(daemon);
    const value = existsSync(path) ? settingsOf(await readConfigFile(path)).get(option) : undefined;
    return typeof value === "string" ? value : undefined;
  }

  async workPaths(): Promise<WorkPaths> {
    return workPaths((await this.setting("agent", "work-dir")) ?? this.paths.state("agent"));
  }

  async ports(daemon: HostDaemon): Promise<{ readonly option: string; readonly port: number }[]> {
    const entries = Object.entries(PORT_OPTIONS[daemon]);
    return Promise.all(entries.map(async ([option, port]) => ({ option, port: Number((await this.setting(daemon, option)) ?? port) })));
  }

  /** The host:port of the daemon's main API. */
  async address(daemon: HostDaemon): Promise<string> {
    return hostPort(this.record.address, (await this.ports(daemon))[0]!.port);
  }

  async isListening(daemon: HostDaemon): Promise<boolean> {
    // An ingress may listen only on a public address.
    const ip = daemon === "ingress" ? await this.setting(daemon, "ip") : undefined;
    const host = ip === undefined || isAnyAddress(ip) ? this.record.address : ip;
    return acceptsConnections({ host, port: (await this.ports(daemon))[0]!.port });
  }

  async untilListening(daemon: HostDaemon): Promise<void> {
    await this.until(`${daemon} to listen at ${await this.address(daemon)}`, daemon, () => this.isListening(daemon));
  }

  /**
   * Repeats `attempt` until it resolves with something other than undefined or false. Reports a long wait with its latest cause,
   * and gives up early if the daemon keeps exiting. `daemon` is undefined if the wait is for other hosts.
   */
  async until<T>(what: string, daemon: HostDaemon | undefined, attempt: () => Promise<T | undefined | false>): Promise<T> {
    const started = performance.now();
    const hint = daemon === undefined ? "See mesarch host members on a master's host" : `See the log: ${this.supervisor.logCommand(daemon)}`;
    const remedy = `${hint}\nThen run the command again.`;
    let restarts: (() => Promise<number>) | undefined;
    for (let [checked, nextReport] = [started, REPORT_MS]; ; await delay(POLL_MS)) {
      let cause: unknown;
      const result = await attempt().catch((error: unknown) => {
        if (error instanceof FinalError) throw error;
        cause = error;
      });
      if (result !== undefined && result !== false) return result;
      const refusal = daemon === "agent" ? await readRefusal(await this.workPaths()) : undefined;
      if (refusal !== undefined) throw refusal;
      const now = performance.now();
      if (now - started >= this.timeoutMs)
        throw new MesarchError("timed_out", `waited ${formatDuration(this.timeoutMs)} for ${what}`, { cause, remedy });
      if (now - checked < CHECK_MS) continue;
      checked = now;
      if (daemon !== undefined) restarts ??= await this.supervisor.countRestarts(daemon);
      if (daemon !== undefined && (await restarts!().catch(() => 0)) >= MAX_RESTARTS) {
        if (daemon === "etcd" && (await logShowsOutdatedData(this.supervisor))) throw new OutdatedMemberError();
        if (daemon === "etcd") throw await etcdExitError(this.supervisor);
        const log = await this.supervisor.logTail(daemon, LOG_LINES).catch(() => "");
        throw new MesarchError("internal", `${daemon} keeps exiting. Its log ends with:\n${log.trimEnd().replaceAll(/^/gm, "  ")}`, { remedy });
      }
      if (now - started < nextReport) continue;
      nextReport *= 2;
      this.note(`  waiting for ${what}${cause === undefined ? "" : `: ${toMesarchError(cause).message}`}. ${hint}`);
    }
  }
}

export interface Step {
  /** In the imperative. `--dry-run` prints it, too. */
  readonly title: string;
  readonly run: () => Promise<void>;
}

export async function runSteps(steps: readonly Step[], note: HostContext["note"]): Promise<void> {
  for (const [index, { title, run }] of steps.entries()) {
    note(`[${index + 1}/${steps.length}] ${title}`);
    await run();
  }
}
