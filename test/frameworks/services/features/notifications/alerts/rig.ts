/** Runs `Alerts` in virtual time, with scripted findings, a store in memory, and channels that record what they receive. */
import { setImmediate } from "node:timers/promises";
import { Alerts } from "../../../../../../src/frameworks/services/features/notifications/alerts/alerts.ts";
import { Findings, keyOf } from "../../../../../../src/frameworks/services/features/notifications/alerts/problem.ts";
import { addProjectHosts } from "../../../../../../src/frameworks/services/features/notifications/alerts/projects.ts";
import { MemoryStore } from "../../../../../../src/sdk/index.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";

export const host = (name) => ({ kind: "host", source: "hosts", subject: name, title: `Host ${name} is lost`, message: "silent", graceMs: 15_000 });

export function problem(kind, subject, more = {}) {
  const source = { job: "jobs", master: "masters" }[kind] ?? "services";
  return { kind, source, subject, title: `${kind} ${subject} fails`, message: "broken", graceMs: 30_000, owner: "alice", ...more };
}

export class Rig {
  readonly clock = new ManualClock(0, Date.UTC(2030, 0, 1));
  readonly store: MemoryStore;
  readonly warnings: string[] = [];
  /** The notifications that each channel has received. */
  readonly inboxes = new Map([["ops", []]]);
  readonly deadChannels = new Set();
  problems = [];
  suspects = {};
  sources = ["hosts", "masters", "services", "jobs"];
  hasLeader = true;
  isEtcdFull = false;
  checks = 0;
  /** Replaces the scripted findings. */
  find;
  onDelivery = () => {};
  /** Throws to make the channels fail for a notification. */
  filter = (_notification) => {};
  /** The titles of the notifications that were given up. */
  readonly refused: string[] = [];
  check = (incidents) => this.#check(incidents);
  #term = new AbortController();

  constructor(t, store = new MemoryStore()) {
    this.store = store;
    t.teardown(() => this.endTerm());
    this.takeOver();
  }

  endTerm(): void {
    this.#term.abort();
  }

  takeOver(): void {
    this.endTerm();
    const { signal } = (this.#term = new AbortController());
    const { store } = this;
    const fenced = {
      get usage() {
        return store.usage;
      },
      entries: (prefix) => store.entries(prefix),
      write: async (changes) => (signal.throwIfAborted(), store.write(changes)),
    };
    const channels = {
      names: () => [...this.inboxes.keys()],
      deliver: async (name, notification) => {
        if (this.deadChannels.has(name)) throw new Error("refused");
        this.filter(notification);
        this.inboxes.get(name).push(notification);
        this.onDelivery();
      },
      noteRefusal: (_name, { title }) => this.refused.push(title),
    };
    const log = { warn: (message, { error }) => this.warnings.push(`${message} ${error?.stack ?? ""}`) };
    void new Alerts({ store: fenced, signal }, { channels, check: (incidents) => this.check(incidents), clock: this.clock, log }).run();
  }

  /** Passes time, and returns what the channel `ops` has received in it. */
  async run(seconds: number) {
    const before = this.inboxes.get("ops")?.length;
    const end = this.clock.now() + 1_000 * seconds;
    for (await setImmediate(); this.clock.now() < end; await setImmediate()) {
      this.clock.advance(Math.min(this.clock.nextDue() ?? end, end) - this.clock.now());
    }
    return this.inboxes.get("ops")?.slice(before);
  }

  async titles(seconds: number): Promise<string[]> {
    return (await this.run(seconds)).map(({ title }) => title);
  }

  async #check(incidents) {
    this.checks += 1;
    if (!this.hasLeader) return undefined;
    const findings = new Findings();
    for (const source of this.sources) findings.sources.add(source);
    for (const [name, state] of Object.entries(this.suspects)) findings.hosts.set(name, state);
    for (const each of this.problems.filter(({ source }) => this.sources.includes(source))) {
      const key = keyOf(each.kind, each.subject);
      findings.problems.set(key, { ...each, key });
      if (each.kind === "host") findings.hosts.set(each.subject, "lost");
    }
    this.find?.(findings, incidents);
    await addProjectHosts(findings, incidents, this.clock.wall(), () => {});
    return { findings, cluster: "c1", isEtcdFull: this.isEtcdFull, busyMs: 0 };
  }
}

export const subjectsOf = ({ items }) => items.map(({ kind, subject }) => `${kind} ${subject}`);
