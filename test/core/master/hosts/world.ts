/** A leader whose pings and probes are answered by hosts that the test can hang, stop or cut off. */
import { Event_Hosts_State } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent } from "../kit/scenes.ts";

const STATE_NAMES = new Map(Object.entries(Event_Hosts_State).map(([name, value]) => [value, name]));
const STEP_MS = 50;

export class World {
  s;
  agents;
  framework;
  /** By agent id: whether it answers pings, and the outcome of probes. By default it answers both. */
  #faults = new Map();
  /** By agent id: the fault that its pongs report. */
  #reports = new Map();
  #pending = [];
  #read = 0;

  constructor(count = 1, settings = {}, resources?) {
    this.s = new Scenario({ settings: { hostCheckIntervalMs: 1_000, ...settings } });
    this.s.checking = count < 20;
    this.agents = Array.from({ length: count }, (_, index) => confirmedAgent(this.s, `h${index}`, resources));
    this.framework = this.s.subscribe(AWARE, { watchHosts: true });
  }

  set(agent, outcome, pongs = false) {
    this.#faults.set(agent.id, { outcome, pongs });
  }

  report(agent, fault, disks = fault?.isDiskFailed ? { volumeDisks: [], failingLaunchIds: [] } : undefined) {
    this.#reports.set(agent.id, { fault, disks });
  }

  reportRuntime(agent, runtimeFailure) {
    this.#reports.set(agent.id, { runtimeFailure });
  }

  /** As an agent of release 0.6.0 does. */
  reportWithoutDisks(agent, fault) {
    this.#reports.set(agent.id, { fault });
  }

  heal(agent) {
    this.#faults.delete(agent.id);
  }

  run(ms) {
    const { s } = this;
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      s.advance(STEP_MS);
      while (this.#read < s.words.length) this.#answer(s.words[this.#read++]);
      const due = this.#pending.filter(({ at }) => at <= s.now);
      this.#pending = this.#pending.filter(({ at }) => at > s.now);
      for (const { agentId, outcome } of due) s.step({ kind: "hostProbed", agentId, outcome });
    }
  }

  /** What the current leader has sent in HOSTS events, such as "h0 SILENT" and "complete". */
  reports(framework = this.framework) {
    const own = this.s.output.filter((output) => output.kind === "event" && output.subscription === String(framework.session));
    const name = ({ agentId, state }) => `${this.s.tables.agents.get(agentId.value).info.hostname} ${STATE_NAMES.get(state)}`;
    return own.flatMap(({ event }) => [...(event.hosts?.hosts.map(name) ?? []), ...(event.hosts?.complete ? ["complete"] : [])]);
  }

  get verdicts() {
    return this.s.said("agentVerdict").map(({ hostname, verdict }) => `${hostname} ${verdict}`);
  }

  #answer(output) {
    const { s } = this;
    if (output.kind === "probeHost") {
      const outcome = this.#faults.get(output.agentId)?.outcome ?? "accepted";
      const isSlow = outcome === "unanswered" || outcome === "standby";
      this.#pending.push({ agentId: output.agentId, outcome, at: s.now + (isSlow ? output.timeoutMs : 0) });
    } else if (output.kind === "agent" && output.message.body.$case === "ping") {
      const agentId = s.state.agents.open.get(output.session)?.agentId;
      const pong = { kind: "agentPong", session: output.session, sequence: output.message.body.value.sequence, ...this.#reports.get(agentId) };
      if (this.#faults.get(agentId)?.pongs ?? true) s.step(pong);
    }
  }
}
