/** Records the calls and events of a term's session, so that the checkers of the core judge services and cron like any framework. */
import { exactMillisecondsOf } from "../../../src/core/model/duration.ts";
import { isTerminal, type Offer_Operation, type SchedulerEvent, type SchedulerSession, type Term } from "../../../src/sdk/index.ts";
import type { CallName, CallValue, EventOf, ObservationName, Unrecorded } from "../../history/event.ts";
import type { Recorder } from "../../history/recorder.ts";
import { amountsOf } from "../../history/rows.ts";
import { hex, isNotDone, offerOf, updateOf } from "../../history/sessions.ts";
import type { SdkTransport } from "../world/sdk-transport.ts";
import type { SimProcess } from "../world/virtual-time.ts";

/** At both points the launch is stored. At the second, the master has also confirmed it. */
export type CrashPoint = "beforeLaunch" | "afterLaunch";

export interface RecordingOptions {
  readonly framework: string;
  readonly recorder: Recorder;
  readonly process: SimProcess;
  readonly transport: SdkTransport;
  /** Whether a later term has begun. */
  readonly isSuperseded: () => boolean;
  readonly reached: (point: CrashPoint) => void;
}

const DEFAULT_GRACE_MS = 3_000;

export function recordedTerm(term: Term, options: RecordingOptions): Term {
  const overrides = new SessionRecorder(term, options).overrides();
  const session = new Proxy(term.session, {
    get(target, key): unknown {
      const member: unknown = Reflect.get(overrides, key) ?? Reflect.get(target, key);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
  return { ...term, session };
}

class SessionRecorder {
  readonly #term: Term;
  readonly #options: RecordingOptions;

  constructor(term: Term, options: RecordingOptions) {
    this.#term = term;
    this.#options = options;
  }

  /** The frameworks name each offer by its id. */
  overrides(): Partial<SchedulerSession> {
    const { session } = this.#term;
    const { framework } = this.#options;
    return {
      events: this.#events(),
      accept: (offer, operations, options) =>
        this.#accept(offer as string, operations as Offer_Operation[], () => session.accept(offer, operations, options)),
      decline: (offer, options) => this.#call("decline", { framework, offers: [offer as string] }, () => session.decline(offer, options)),
      kill: (task, options) =>
        this.#call("kill", { framework, task, graceMs: options?.graceMs ?? DEFAULT_GRACE_MS }, () => session.kill(task, options)),
      reconcile: (tasks = [], options) =>
        this.#call("reconcile", { framework, tasks: tasks.map(({ taskId }) => taskId) }, () => session.reconcile(tasks, options)),
      acknowledge: (status, options) => {
        const value = { framework, agent: status.agentId?.value ?? "", task: status.taskId?.value ?? "", uuid: hex(status.uuid) };
        return this.#call("acknowledge", value, () => session.acknowledge(status, options));
      },
    };
  }

  async #accept(offer: string, operations: readonly Offer_Operation[], send: () => Promise<void>): Promise<void> {
    const { framework, reached } = this.#options;
    const infos = operations.flatMap(({ launch }) => launch?.taskInfos ?? []);
    const common = { framework, offers: [offer], agent: infos[0]?.agentId?.value ?? "" };
    if (infos.length === 0) return this.#call("operate", { ...common, operations: [] }, send);
    const tasks = infos.map(({ taskId, resources, maxCompletionTime }) => ({
      task: taskId?.value ?? "",
      resources: amountsOf(resources),
      ...(maxCompletionTime && { completionMs: exactMillisecondsOf(maxCompletionTime) }),
    }));
    reached("beforeLaunch");
    await this.#call("launch", { ...common, tasks }, send);
    reached("afterLaunch");
  }

  async #call<K extends CallName>(op: K, value: CallValue<K>, send: () => Promise<void>): Promise<void> {
    const { framework, recorder, process, transport, isSuperseded } = this.#options;
    // The promises of a process that was killed in this turn still run.
    if (!process.alive) return new Promise(() => {});
    const mustFail = isSuperseded() && (op === "launch" || op === "kill");
    const call = recorder.invoke(`framework/${framework}`, op, value);
    try {
      await send();
    } catch (error) {
      if (isNotDone(error) && !this.#term.signal.aborted) call.fail(String(error));
      else call.unknown(String(error));
      throw error;
    }
    call.ok(transport.answeredAt);
    if (mustFail) this.#observe("frameworkUnfenced", { framework, term: this.#term.number, call: op });
  }

  /** A superseded instance reads old events after its successor has read newer ones, and cannot act on them. They are left out. */
  async *#events(): AsyncGenerator<SchedulerEvent> {
    const { framework, process, isSuperseded } = this.#options;
    for await (const event of this.#term.session.events) {
      if (process.alive && !isSuperseded()) this.#record(event);
      else if (event.type === "update" && isTerminal(event.status.state!)) {
        const { task, uuid, reason } = updateOf(framework, event.status);
        if (uuid === "" && reason !== "REASON_RECONCILIATION") this.#observe("refusalUnread", { framework, task });
      }
      yield event;
    }
  }

  #record(event: SchedulerEvent): void {
    const { framework } = this.#options;
    if (event.type === "subscribed" || event.type === "disconnected") this.#observe(event.type, { framework });
    else if (event.type === "offers") for (const offer of event.offers) this.#observe("offer", offerOf(framework, offer));
    else if (event.type === "rescinded") for (const offer of event.offerIds) this.#observe("rescind", { framework, offer });
    else if (event.type === "update") this.#observe("update", updateOf(framework, event.status));
    else if (event.type === "failure") this.#observe("failure", { framework, agent: event.agentId ?? "" });
    else if (event.type === "hosts") {
      const states = Object.fromEntries(event.hosts.map(({ agentId, state }) => [agentId, state]));
      const failedDisks = event.hosts.flatMap(({ agentId, isDiskFailed }) => (isDiskFailed ? [agentId] : []));
      this.#observe("hostReport", { framework, states, ...(failedDisks.length > 0 && { failedDisks }), complete: event.isComplete });
    }
  }

  #observe<K extends ObservationName>(op: K, value: EventOf<K>["value"]): void {
    const { framework, recorder } = this.#options;
    recorder.record({ actor: `framework/${framework}`, kind: "observe", op, value } as Unrecorded);
  }
}
