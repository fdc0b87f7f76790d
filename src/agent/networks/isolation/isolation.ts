/** Keeps a host's rules of isolation in step with its membership, its runs and their policies (section 25). */
import { existsSync } from "node:fs";
import type { Membership } from "../../../core/interfaces/network-host.ts";
import type { Subjects } from "../../../core/interfaces/network-subjects.ts";
import { contains, parseAddress, parseRange } from "../../../core/model/network/cluster-network.ts";
import type { NetworkIdentity, NetworkPolicy } from "../../../core/model/network/network-policy.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import { unmappedAddress } from "../../../util/net/connect.ts";
import type { FollowerOptions } from "../../services-api/follower.ts";
import { TUNNEL_DEVICE } from "../cluster/devices.ts";
import { PROBE_RUN_ID } from "../cluster/probe.ts";
import type { ChangeMonitor } from "../change-monitor.ts";
import { ANONYMOUS, Labels, PROBES } from "./labels.ts";
import { isDeletion, IsolationTables } from "./nftables.ts";
import type { RunPolicies } from "./policies.ts";
import { PolicyFeed } from "./policy-feed.ts";
import { type Access, type Endpoint, isolationRules } from "./rules.ts";
import { RunPorts } from "./run-ports.ts";
import { RunUsers, type RunUsersOptions } from "./run-users.ts";
import { accessOf, userIdentities } from "./senders.ts";
import { checkIsolation } from "./support.ts";
import { RulesWatcher, type WatcherFiles } from "./watcher.ts";

export interface HostIsolationOptions extends FollowerOptions, RunUsersOptions {
  /** Holds the networks of all runs. */
  readonly directory: string;
  readonly policies: RunPolicies;
  readonly watcher: WatcherFiles;
  /** The monitor of nftables. */
  readonly monitor: ChangeMonitor;
  /** The membership that the previous agent process stored. */
  readonly stored: Membership | undefined;
  /** Resolves when the agent has recovered its runs. */
  readonly subjects: Promise<Subjects>;
  /** The address of the cloud's metadata service. Undefined if tenants may use it. */
  readonly metadataAddress: string | undefined;
  /** The uids of the daemons. */
  readonly hostUsers: () => readonly number[];
  /** Called when rules that another program had removed are back. */
  readonly onRestored: () => void;
  /** Called once each time that the guard stays missing (25.8). The rules still hold, so containers may start. */
  readonly onUnguarded: () => void;
}

const PROBE_ACCESS: Access = { sender: PROBES, admitted: [PROBES], isInternal: false };
/** For a run that the agent has forgotten, until it has left its networks. */
const NO_ACCESS: Access = { sender: ANONYMOUS, admitted: [], isInternal: true };
/** A watcher that works needs about 20 s to replace a lost guard and to confirm that. */
const GUARD_TIMEOUT_MS = 30_000;

export class HostIsolation {
  readonly #options: HostIsolationOptions;
  readonly #watcher: RulesWatcher;
  readonly #tables: IsolationTables;
  readonly #ports: RunPorts;
  readonly #feed: PolicyFeed;
  readonly #queue = new KeyedQueue();
  readonly #users: RunUsers;
  /** The addresses of this host's containers, as of the last update. */
  #addresses: ReadonlySet<string> = new Set();
  /** Undefined while the network is not isolated. */
  #target: { readonly settings: Membership["settings"]; readonly labels: Labels } | undefined;
  /** Those of the last update, by listed policy or by the text of a starting policy. */
  #accesses = new Map<NetworkPolicy | string, Access>();
  #isSupported = false;
  /** Set while isolation is being switched on, and the policies of running containers have not arrived. */
  #switching: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #mustVerify = false;
  /** When to report the missing guard. Infinity once it has been reported. */
  #guardDeadline: number | undefined;

  constructor(options: HostIsolationOptions) {
    this.#options = options;
    this.#watcher = new RulesWatcher(options.watcher);
    this.#tables = new IsolationTables(this.#watcher, options.monitor);
    this.#ports = new RunPorts(options.directory);
    this.#users = new RunUsers(options);
    this.#feed = new PolicyFeed(options, { receive: (listed) => void (options.policies.listed = listed), apply: () => this.#update() });
    this.#setTarget(options.stored);
  }

  get isActive(): boolean {
    return this.#target !== undefined;
  }

  get hasRules(): boolean {
    return this.#tables.isSet;
  }

  /** Makes the kernel match the membership, and repairs what was removed. Rejects with the reason why the host cannot isolate. */
  async apply(membership: Membership | undefined): Promise<void> {
    const wasActive = this.isActive;
    if (membership?.settings.isIsolated !== true) {
      // An agent of an earlier release may have run in between, and has left the rules in place.
      return wasActive || (membership !== undefined && this.#watcher.hasRules) ? this.#remove() : undefined;
    }
    this.#setTarget(membership);
    if (!wasActive) {
      const forgotten = this.#queue.run("", () => this.#ports.forget());
      this.#switching = forgotten.then(() => this.#awaitPolicies()).finally(() => (this.#switching = undefined));
    }
    this.#mustVerify = true;
    await this.#update();
  }

  /** Resolves when the rules of a run that has joined its networks are in effect. Rejects with `unavailable`. */
  async joined(runId: string): Promise<void> {
    if (!this.isActive || (await this.#queue.run("", () => this.#ports.read(runId))).length === 0) return;
    await this.#awaitPolicies([runId]);
    await this.#updateForStart();
  }

  /** Never rejects. The next update repeats a failed one. */
  async left(runId: string): Promise<void> {
    if (!this.isActive) return;
    await this.#queue
      .run("", () => this.#ports.read(runId))
      .then(() => this.#update())
      .catch(() => {});
  }

  /** Resolves when the processes of this user on the host's network have the identity of the run's owner. Rejects with `unavailable`. */
  async addUser(runId: string, uid: number): Promise<void> {
    this.#users.setOwn(runId, uid);
    await this.#updateForStart();
  }

  /**
   * Like `addUser`, for a nested container or session of the run. The user is also recorded without isolation, which may begin later.
   * In a run with its own network, only the fetcher is on the host's.
   */
  async addFurtherUser(runId: string, uid: number, fetches: boolean): Promise<void> {
    const subjects = await this.#options.subjects;
    if (subjects.get(runId)?.hasOwnNetwork === true && !fetches) return;
    const added = this.#queue.run("", () => this.#users.addFurther(runId, uid, subjects));
    await added.catch((error: unknown) => (this.isActive ? Promise.reject(toMesarchError(error)) : undefined));
    if (this.isActive) await this.#updateForStart();
  }

  /** Gives the uid an identity until the result is disposed of. Rejects with `unavailable`. */
  async holdUser(uid: number, identity: NetworkIdentity): Promise<Disposable> {
    const hold = this.#users.hold(uid, identity);
    try {
      await this.#updateForStart();
      return hold;
    } catch (error) {
      hold[Symbol.dispose]();
      throw error;
    }
  }

  /** Whether the IP address is in the isolated cluster network, or that of a container on this host's bridge. */
  isIsolated(ip: string): boolean {
    if (this.#target === undefined) return false;
    const text = unmappedAddress(ip);
    const [range, address] = [parseRange(this.#target.settings.range), parseAddress(text)];
    return this.#addresses.has(text) || (range !== undefined && address !== undefined && contains(range, address));
  }

  /** Whether a container has this MAC address. A second one with it would draw the first one's frames to its own port. */
  async hasMacAddress(mac: string, exceptRunId: string): Promise<boolean> {
    if (!this.isActive) return false;
    const digits = (text: string): string => text.toLowerCase().replaceAll(/[^\da-f]/g, "");
    const all = await this.#queue.run("", () => this.#ports.all());
    return all.entries().some(([runId, ports]) => runId !== exceptRunId && ports.some((port) => digits(port.mac) === digits(mac)));
  }

  /** Rejects when the signal fires, which leaves the rules in the kernel. */
  followPolicies(signal: AbortSignal): Promise<never> {
    return this.#feed.run(signal);
  }

  /** From now on, it restores the rules as soon as a reload of the host's firewall deletes them. */
  watchFirewall(): void {
    this.#options.monitor.onChange((line) => {
      if (!this.isActive || !isDeletion(line)) return;
      this.#mustVerify = true;
      // The periodic `apply` repeats a failed attempt, and reports its error.
      this.#update().catch(() => {});
    });
  }

  #setTarget(membership: Membership | undefined): void {
    const known = this.#target?.labels;
    const { settings, labelKey = "" } = membership ?? {};
    this.#target = settings?.isIsolated ? { settings, labels: known?.key === labelKey ? known : new Labels(labelKey) } : undefined;
  }

  /** Without the framework's policies, the rules would refuse clients that a definition allows. */
  async #awaitPolicies(runIds?: readonly string[]): Promise<void> {
    const { policies } = this.#options;
    const subjects = await this.#options.subjects;
    const awaited = (runIds ?? [...(await this.#queue.run("", () => this.#ports.all())).keys()]).flatMap((runId) => {
      const subject = subjects.get(runId);
      return subject === undefined || subject.taskIds.length === 0 ? [] : [{ runId, subject }];
    });
    if (awaited.length === 0 || !this.isActive) return;
    this.#feed.setNeeded(true);
    await this.#feed.waitUntil(() => awaited.every(({ runId, subject }) => policies.of(runId, subject) !== undefined));
  }

  async #updateForStart(): Promise<void> {
    await this.#update().catch((cause: unknown) => {
      const message = `this agent cannot isolate the task's network: ${(cause as Error).message}`;
      throw new MesarchError("unavailable", message, { remedy: "See mesarch network list.", cause });
    });
  }

  /** Callers that wait share one update. */
  async #update(): Promise<void> {
    const subjects = await this.#options.subjects;
    await this.#switching;
    await (this.#next ??= this.#queue.run("", () => {
      this.#next = undefined;
      return this.#write(subjects);
    }));
  }

  async #write(subjects: Subjects): Promise<void> {
    if (this.#target === undefined) return;
    const { settings, labels } = this.#target;
    if (labels.key === "") throw new Error("the leader has not sent the key of the labels");
    if (!this.#isSupported) await checkIsolation();
    this.#isSupported = true;
    const mustVerify = this.#mustVerify;
    this.#mustVerify = false;
    const isDamaged = mustVerify && (await this.#tables.detectDamage());
    const endpoints = await this.#endpoints(subjects);
    const users = userIdentities(await this.#users.claims(subjects), this.#options.hostUsers());
    this.#addresses = new Set(endpoints.map(({ address }) => address));
    const tunnelPort = settings.isEncrypted ? undefined : settings.port;
    const { metadataAddress } = this.#options;
    const { netdev, ...others } = isolationRules({ labels, range: settings.range, tunnelPort, metadataAddress, endpoints, users });
    // The other tables must exist before the tunnel does, and this one needs its device.
    await this.#tables.set(existsSync(`/proc/sys/net/ipv4/conf/${TUNNEL_DEVICE}`) ? { ...others, netdev } : others);
    if (isDamaged) this.#options.onRestored();
    if (!mustVerify) return;
    await this.#watcher.ensureRunning();
    this.#checkGuard();
  }

  #checkGuard(): void {
    const now = this.#options.clock.now();
    this.#guardDeadline = this.#watcher.hasGuard ? undefined : (this.#guardDeadline ?? now + GUARD_TIMEOUT_MS);
    if (now < (this.#guardDeadline ?? Infinity)) return;
    this.#guardDeadline = Infinity;
    this.#options.onUnguarded();
  }

  async #endpoints(subjects: Subjects): Promise<Endpoint[]> {
    const { policies } = this.#options;
    const runs = Array.from(await this.#ports.all(), ([runId, ports]) => ({ runId, ports, subject: subjects.get(runId) }));
    this.#feed.setNeeded(runs.some(({ subject }) => subject !== undefined && subject.taskIds.length > 0));
    const listed = new Map<string, NetworkPolicy>();
    const shared = new Map<NetworkPolicy | string, Access>();
    const endpoints = runs.flatMap(({ runId, ports, subject }) => {
      const withAccess = (access: Access): Endpoint[] =>
        ports.map((port) => ({ ...port, runId, access, isRestricted: subject?.isRestricted ?? true }));
      if (subject === undefined) return withAccess(runId === PROBE_RUN_ID ? PROBE_ACCESS : NO_ACCESS);
      const policy = policies.of(runId, subject);
      if (policy !== undefined) listed.set(runId, policy);
      const key = policy ?? JSON.stringify(subject.policy);
      const access = shared.get(key) ?? this.#accesses.get(key) ?? accessOf(policy ?? subject.policy);
      shared.set(key, access);
      return withAccess(access);
    });
    this.#accesses = shared;
    await policies.keep(listed);
    return endpoints;
  }

  /** The isolation stays active if this fails, so that the next call repeats it. */
  #remove(): Promise<void> {
    return this.#queue.run("", async () => {
      // A host that has never had the rules may lack what their removal needs.
      const canHaveRules =
        this.#isSupported ||
        (await checkIsolation().then(
          () => true,
          () => false,
        ));
      await this.#watcher.dismiss();
      this.#guardDeadline = undefined;
      if (canHaveRules) await this.#tables.set({});
      this.#setTarget(undefined);
      this.#feed.setNeeded(false);
      this.#users.forget();
      this.#options.policies.listed = new Map();
      await this.#options.policies.keep(new Map());
    });
  }
}
