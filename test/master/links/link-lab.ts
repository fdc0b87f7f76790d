/** The real link tests of agents and masters, on a simulated network and clock. The hosts are h1, h2 and so on, and the first ones have masters. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { LinkTests } from "../../../src/agent/assembly/link-tests.ts";
import { linkConditions } from "../../../src/core/model/problems/links.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { LinkWatch } from "../../../src/master/links/link-watch.ts";
import { delay } from "../../../src/util/async/abort.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { FailedLinks, LinkObservations, LinkPlan, LinkReport } from "../../../src/wire/gen/mesarch/v1/links.ts";

const PORTS = { master: 6050, etcd: 6052, etcdPeer: 6053 };
const STEP_MS = 250;

const overWire = (type, message) => message && type.decode(encoded(type, message));

export class LinkLab {
  clock = new ManualClock();
  tables = new Tables();
  /** Returns the symptom of a connection, or nothing if it works. */
  fault = (_from, _to, _kind) => undefined;
  leader = "h1";
  watches = new Map();
  agents = new Map();
  /** The agents that the leader's machine was last given. */
  cutOff = [];
  /** Each as [from, to]. */
  probes = [];
  /** The subjects of all problems that the leader has ever listed. */
  everListed = new Set();
  #random = seededRandom(1);
  #heardAt = new Map();

  /** The agents on the hosts in `old` test nothing, like those of 0.6.0. */
  static async start({ hosts = 3, masters = 3, hasNetwork = true, withoutAgent = [], old = [] } = {}) {
    const lab = new LinkLab();
    const names = Array.from({ length: hosts }, (_, index) => `h${index + 1}`);
    lab.tables.meta = { network: { settings: hasNetwork ? { port: 6051 } : undefined } };
    for (const host of names.slice(0, masters)) lab.#addMaster(host, names.slice(0, masters));
    for (const host of names) if (!withoutAgent.includes(host)) await lab.addAgent(host, old.includes(host));
    await lab.run(40);
    return lab;
  }

  async addAgent(host, isOld = false) {
    const number = Number(host.slice(1));
    const network = this.tables.meta.network.settings && { subnet: 0x0ad00000 + 256 * number, endpoint: number, problem: "" };
    const info = { hostname: host, resources: [] };
    this.tables.agents.apply(host, { address: `${host}:6051`, principal: host, info, standing: { $case: "in" }, network });
    if (isOld) return;
    const tests = new LinkTests({ ...this.#deps(host), agentId: () => host });
    const dial = async (master, onBatch) => ({
      closed: new Promise(() => {}),
      send: ({ body }) => {
        const value = this.#passes(host, master) && overWire(LinkPlan, this.watches.get(master).onReport(overWire(LinkReport, body.value), host));
        if (value) onBatch({ messages: [{ body: { $case: "linkPlan", value } }] });
      },
    });
    for (const master of this.watches.keys()) await tests.attachTo({ dial }).dial(master, () => {});
    this.agents.set(host, tests);
    void tests.tester.run(new AbortController().signal);
  }

  async run(seconds) {
    for (let ms = 0; ms < seconds * 1_000; ms += STEP_MS) {
      for (const host of this.tables.agents.keys()) {
        if (this.#passes(host, this.leader) && !this.fault(host, host, "agent")) this.#heardAt.set(host, this.clock.now());
        else if (this.fault(host, host, "agent") === "refused") this.#heardAt.delete(host);
      }
      this.clock.advance(STEP_MS);
      await nextTurn();
      for (const [from, sender] of this.watches) {
        const links = overWire(LinkObservations, sender.takeUnsent());
        for (const [to, watch] of this.watches) if (to !== from && (this.#passes(from, to) || this.#passes(to, from))) watch.onHeartbeat(links);
      }
      for (const { subject } of linkConditions(this.links)) this.everListed.add(subject);
    }
  }

  get links() {
    return overWire(FailedLinks, this.watches.get(this.leader).failedLinks());
  }

  get causes() {
    return linkConditions(this.links).map(({ cause }) => cause);
  }

  /** Whether small messages reach that master. */
  #passes(from, to) {
    return (this.fault(from, to, "master") || "large") === "large";
  }

  #deps(from) {
    const probe = async ({ host }, { kind }) => {
      this.probes.push([from, host]);
      const outcome = this.fault(from, host, kind) || "ok";
      if (outcome !== "ok" && outcome !== "refused") await delay(kind === "tunnel" ? 3_200 : 1_800, undefined, this.clock);
      return outcome;
    };
    return { probe, clock: this.clock, random: this.#random };
  }

  #addMaster(own, masters) {
    const unheardMs = (id) => this.clock.now() - (this.#heardAt.get(id) ?? -Infinity);
    // It never finds a host silent, so the other safeguards must keep lost hosts off the list.
    const facts = {
      suspects: () => this.tables.agents.keys().filter((id) => unheardMs(id) > 1_000 && !this.tables.agents.unreachable.has(id)),
      isSilent: () => false,
      unheardMs,
      setCutOff: (ids) => (this.cutOff = ids),
    };
    const watch = new LinkWatch({
      ...this.#deps(own),
      host: own,
      tables: () => this.tables,
      listeners: () => masters.flatMap((host) => Object.entries(PORTS).map(([kind, port]) => ({ host, kind, port }))),
      failingMembers: () => masters.filter((host) => this.fault(own, host, "etcd")),
      unheardMasters: () => masters.filter((host) => !this.#passes(own, host) && !this.#passes(host, own)),
      leader: () => (this.leader === own ? facts : undefined),
      askAgent: async ({ principal: host }) => (this.fault(own, host, "agent") ? [] : (this.agents.get(host)?.tester.testAll() ?? [])),
    });
    this.watches.set(own, watch);
    void watch.run(new AbortController().signal);
  }
}
