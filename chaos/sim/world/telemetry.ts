/** What processes of the simulation log: errors are complaints, rare branches are marks, everything else is silence. */
import type { Logger } from "../../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import type { Telemetry } from "../../../src/telemetry/telemetry.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { Unrecorded } from "../../history/event.ts";

/** Said by a correct process in a broken world. */
const EXPECTED = [/agents are disconnected, more than a third/, /^read-only: /, /^launches are refused until etcd has free space/, /^stalled: etcd is out of space/, /^the journal is /, /^this host takes no new tasks/, /^the leader told this agent to stop \(gone\)/, /^cannot (create|resize) a volume/, /^the leader refuses this agent.*its machine is down/];

const SILENT_HOST = /^an agent's host is silent/;

/** Branches that a campaign must reach, by the line that tells of them. */
export const loggedMarks: Readonly<Record<string, RegExp>> = {
  "mute leader": /^stalled: etcd does not answer/,
  "mute leader is heard again": /^etcd answers again/,
  "read-only leader": /^read-only: /,
  "room in the store again": /^etcd accepts writes again/,
  "full store with a batch in doubt": /^stalled: etcd is out of space/,
  "large batch rejected": /^using smaller batches/,
  "handover with calls unanswered": /^handing over leadership before all calls were answered/,
  "handover of a leader that is cut off": /^handing over leadership: another master reaches/,
  "handover of a leader whose disk has failed": /^handing over leadership: a disk of this master/,
  "session opened early for a knock": /^opening an agent's session: knock/,
  "session opened early at the leader's request": /^opening an agent's session: wanted/,
  "session opened early for pending work": /^opening an agent's session: pending/,
  "session opened early for a reservation": /^opening an agent's session: reserved/,
  "session opened with another of the same agent": /^opening an agent's session: same id/,
  "session opened in the background": /^opening an agent's session: idle/,
  "urgent session waits for a full window": /^the window of urgent sessions is full/,
  "slow agent leaves the window of sessions": /^an agent is slow to report/,
  "registry loaded again": /^the watch of the registry ended unexpectedly; loading everything again/,
  "registry watched anew": /^the watch of the registry ended unexpectedly; watching again/,
  "place left to a master that has the registry": /^another master has the registry already/,
  "candidate key left behind": /^the candidate key could not be deleted/,
  "lease expired": /^the lease of this master's candidate keys expired/,
  "too many agents away to give any up": /agents are disconnected, more than a third/,
  "overdue agent": /^an agent has exceeded the ping timeout/,
  "journal stalled": /^the journal is stalled/,
  "journal takes everything again": /^the journal is writable again/,
};

/** `epoch`: whose line it is, where that is said. */
type Heard = (message: string, epoch: string | undefined) => void;

export function silentTelemetry(name: string, write: (event: Unrecorded) => void, heard: Heard = () => {}): Telemetry {
  const mark = (of: string): void => write({ actor: name, kind: "observe", op: "mark", value: { name: of } });
  const line = (message: string, epoch: string | undefined): void => {
    heard(message, epoch);
    for (const of of Object.keys(loggedMarks)) if (loggedMarks[of]!.test(message)) mark(of);
  };
  const logOf = (epoch: string | undefined): Logger => ({
    level: "info",
    // The paths of the session queue count only while streams wait.
    debug: (message, fields) => void (Number(fields?.["waiting"]) > 0 && line(message, epoch)),
    info: (message) => line(message, epoch),
    warn: (message, fields) => {
      line(message, epoch);
      if (!SILENT_HOST.test(message)) return;
      const { agent, delayMs } = fields as { agent: string; delayMs: number };
      write({ actor: name, kind: "observe", op: "hostSilent", value: { master: name.replace("master/", ""), agent, delayMs } });
    },
    error: (message, fields) => {
      line(message, epoch);
      if (EXPECTED.some((expected) => expected.test(message))) return;
      const error = fields?.error;
      // A built-in framework gives up its term when its store is full.
      if (name.startsWith("framework/") && error instanceof MesarchError && error.code === "exhausted") return mark("framework's store full");
      const detail = error instanceof Error ? (error.stack ?? error.message) : JSON.stringify(fields ?? {});
      write({ actor: name, kind: "observe", op: "complaint", value: { of: name, message: `${message}: ${detail}` } });
    },
    // What is asked for with each line is not of interest here.
    forward: () => {},
    child: (fields) => logOf(typeof fields === "function" ? epoch : ((fields["epoch"] as string | undefined) ?? epoch)),
  });
  const off = telemetryOff(logOf(undefined));
  const fencedWrites = { add: () => write({ actor: name, kind: "observe", op: "fenced", value: { master: name } }) };
  const telemetry: Telemetry = { ...off, instruments: { ...off.instruments, fencedWrites }, withLog: (log) => ({ ...telemetry, log }) };
  return telemetry;
}
