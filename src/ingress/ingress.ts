/** Keeps one HAProxy running with the latest routing table. */
import type { InstanceTotals } from "../core/model/usage-reports.ts";
import { join } from "node:path";
import type { ReceivedTable } from "../frameworks/routing/feed-copy.ts";
import { type FeedPosition, UNKNOWN_POSITION } from "../frameworks/routing/feed.ts";
import { keptBackendsOf, type ServedTable, summaryOf, tableToServe } from "../frameworks/routing/kept-routes.ts";
import { type IngressStatus, type KeptSummary, passesTls, type RoutingTable, type WaitingOwner } from "../frameworks/routing/table.ts";
import { boundedWaiting, waitingOwner } from "../frameworks/routing/waiting.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { Semaphore } from "../util/async/semaphore.ts";
import { memoized } from "../util/base/memoized.ts";
import { sameContent } from "../util/base/same-content.ts";
import { listenError } from "../util/net/ports.ts";
import { ProgramUpdates } from "../util/programs/program-updates.ts";
import { failureReason } from "../util/programs/run-program.ts";
import { Certificates } from "./certificates.ts";
import { connectedClients, countClosedClients } from "./closed-clients.ts";
import { checkCertificates } from "./haproxy/check-certificates.ts";
import { configFiles } from "./haproxy/config.ts";
import type { Processes } from "./haproxy/control.ts";
import { FRONTEND_PREFIX, READY } from "./haproxy/names.ts";
import { Haproxy } from "./haproxy/process.ts";
import { ProcessWatch } from "./haproxy/process-watch.ts";
import type { TracePeers } from "./haproxy/trace-marks.ts";
import { configuredIpv6Ports, takenIpv6Ports } from "./ipv6-ports.ts";
import { KeepAliveServers } from "./keep-alive.ts";
import { OldWorkers } from "./old-workers.ts";
import { instanceOf, newLayout, type Plan, planFor, poolsOf } from "./plan.ts";
import { WorkerPorts } from "./ports.ts";
import { NOT_READY, type NotReadyReason } from "./readiness.ts";
import { ReloadBudget } from "./reload-budget.ts";
import { nextTurn, type Turn } from "./service-turns.ts";
import { ALL_ADDRESSES, type IngressSettings, ownPorts, requiredAddress } from "./settings.ts";
import { SpareSlots } from "./spare-slots.ts";
import { emptyTable, loadTable, saveTable } from "./stored-table.ts";
import { Traffic } from "./traffic.ts";
import { KEY, validTable } from "./valid-table.ts";
import { Worker } from "./worker.ts";
import type { Candidate } from "./write-reuse.ts";

export interface IngressOptions extends IngressSettings {
  readonly program: string;
  /** The caller must hold its lock. */
  readonly directory: string;
  readonly advertiseHost: string;
  readonly maxOldWorkers: number;
  /** A route must not take these ports while the programs that own them restart. */
  readonly reservedPorts?: readonly number[] | undefined;
  readonly log: Pick<Logger, "info" | "warn">;
  readonly now: () => number;
}

/** Returns true if the problem with this key has not been logged yet. */
type NoteProblem = (key: string) => boolean;

/** By owner: the host names and public ports whose changes need a reload. */
type ReloadNeeds = Map<string, Set<string | number>>;

/** No principal has this name. It is charged for the reloads that open the ingress's own ports. */
const INGRESS_ITSELF = "\0";
/** This value differs from every response of /readyz. */
const UNKNOWN_READINESS = "";

/** Unavailable ports and failed reloads are tried again after this time. */
export const RETRY_MS = 5_000;
const UPDATE_CHECK_MS = 10_000;

const routedPorts = (table: RoutingTable): number[] => poolsOf(table).flatMap(({ tcpPorts }) => tcpPorts);
const withoutInvalid = memoized((table: RoutingTable) => validTable(table, () => {}));
const keptIn = memoized((table: ServedTable) => ({ kept: summaryOf(table.kept), keptBackends: keptBackendsOf(table) }));
const serverNames = memoized(({ backends }: Plan) => new Set(backends.values().flatMap(({ servers }) => servers.keys())));

export class Ingress {
  readonly #options: IngressOptions;
  readonly #haproxy: Haproxy;
  readonly #processWatch: ProcessWatch;
  readonly #certificates: Certificates;
  readonly #reloads: ReloadBudget;
  readonly #oldWorkers: OldWorkers;
  readonly #updates: ProgramUpdates;
  readonly #traffic = new Traffic();
  readonly #mutex = new Semaphore(1);
  #table: ServedTable | undefined;
  #position: FeedPosition = UNKNOWN_POSITION;
  #savedTable: RoutingTable | undefined;
  #savedPosition: FeedPosition = UNKNOWN_POSITION;
  /** Undefined if the worker's state is unknown. The next change then reloads. */
  #worker: Worker | undefined;
  /** An earlier daemon's HAProxy may be ahead of the saved table, so it is left alone until the framework sends one. */
  #isAdopted = false;
  #ports = new WorkerPorts([]);
  /** The ports for which the worker also has a socket for all IPv6 addresses. */
  #ipv6Ports: ReadonlySet<number> = new Set();
  #slots: SpareSlots | undefined;
  /** The services that the worker has. They are behind the table during a large change. */
  #turn: Turn = { services: new Map(), lingering: [], isLast: true };
  #hasMoreTurns = false;
  /** The last owner that had a route with TLS passthrough. */
  #passthroughOwner = "";
  #waiting: readonly WaitingOwner[] = [];
  #failedPorts: readonly number[] = [];
  #draining: readonly string[] = [];
  #problems: ReadonlySet<string> = new Set();
  #retryAt: number | undefined;
  #updateCheckAt = 0;
  #haproxyVersion: string | undefined;
  #readiness: string = NOT_READY.unchecked;
  /** The value that the worker has. Undefined for an adopted worker of an earlier release, which cannot change it. */
  #workerReadiness: string | undefined;
  /** Undefined if no request is traced. */
  #tracePeers: TracePeers | undefined;

  private constructor(options: IngressOptions) {
    this.#options = options;
    this.#tracePeers = options.tracing && { key: undefined, ranges: [] };
    this.#haproxy = new Haproxy(options.directory);
    this.#processWatch = new ProcessWatch(this.#haproxy.control, options.now);
    this.#certificates = new Certificates({
      control: this.#haproxy.control,
      check: (certificates) => checkCertificates(options.program, options.directory, certificates),
      // HAProxy's buffers are larger than this by more than the rest of a command.
      maxLength: options.maxHeaderSize,
      now: options.now,
    });
    this.#reloads = new ReloadBudget(2 * options.maxOldWorkers);
    this.#oldWorkers = new OldWorkers(this.#haproxy.control);
    this.#updates = new ProgramUpdates({ recordFile: join(options.directory, "program.json"), versionArgs: ["-v"], now: options.now });
  }

  /** Adopts a running HAProxy, or starts one from the saved table. */
  static async start(options: IngressOptions): Promise<Ingress> {
    const { directory, log } = options;
    const ingress = new Ingress(options);
    ingress.#table = await loadTable(directory).catch((error: unknown) => void log.warn("the saved routing table is ignored", { error }));
    ingress.#savedTable = ingress.#table;
    ingress.#logKept(undefined);
    ingress.#isAdopted = (await ingress.#inspect())?.worker !== undefined;
    if (ingress.#isAdopted) {
      ingress.#ipv6Ports = await configuredIpv6Ports(directory);
      ingress.#workerReadiness = await ingress.#haproxy.control.readiness();
      ingress.#readiness = ingress.#workerReadiness ?? READY;
      ingress.#haproxyVersion = await ingress.#haproxy.control.version();
      log.info("adopted the running HAProxy");
    } else {
      await ingress.#reconcile();
    }
    return ingress;
  }

  /** The valid part of the table. Undefined until the first one has arrived. */
  get table(): RoutingTable | undefined {
    return this.#table && withoutInvalid(this.#table);
  }

  /** The position of the table from which the next start would serve. */
  get savedPosition(): FeedPosition {
    return this.#savedPosition;
  }

  get directory(): string {
    return this.#options.directory;
  }

  get tracesRequests(): boolean {
    return this.#options.tracing !== undefined;
  }

  /** Undefined for an adopted worker, and while the worker's state is unknown. */
  get workerPid(): number | undefined {
    return this.#worker?.pid;
  }

  get isReady(): boolean {
    return this.#readiness === READY;
  }

  /** Sets the response of /readyz. Without a reason it is 200, provided that HAProxy has a table and its ports. */
  setReadiness(reason: NotReadyReason | undefined): Promise<void> {
    return this.#exclusively(async () => {
      const { log } = this.#options;
      const readiness = reason ?? READY;
      if (readiness !== this.#readiness) {
        if (reason === undefined) log.info("the ingress is ready");
        else log.warn("the ingress is not ready", { reason });
      }
      this.#readiness = readiness;
      if (this.#workerReadiness === undefined || this.#workerReadiness === readiness) return;
      // A stalled HAProxy executes the command even after it has timed out.
      this.#workerReadiness = UNKNOWN_READINESS;
      await this.#haproxy.control.setReadiness(readiness);
      this.#workerReadiness = readiness;
    });
  }

  /** Sets the addresses of tasks, whose requests continue the traces that an ingress has chosen. */
  setTraceRanges(ranges: readonly string[]): Promise<void> {
    return this.#exclusively(async () => {
      if (this.#tracePeers === undefined || sameContent(this.#tracePeers.ranges, ranges)) return;
      this.#tracePeers = { ...this.#tracePeers, ranges };
      if (this.#worker !== undefined) await this.#reconcile();
    });
  }

  /** A large change is partly applied. Call `maintain` again without a pause. */
  get hasMoreTurns(): boolean {
    return this.#hasMoreTurns;
  }

  get problemCount(): number {
    return this.#problems.size;
  }

  status(): IngressStatus {
    const { advertiseHost: host, httpPort, httpsPort } = this.#options;
    const ifOpen = (port: number): number | undefined => (this.#ports.open.has(port) ? port : undefined);
    return {
      host,
      httpPort: ifOpen(httpPort),
      httpsPort: ifOpen(httpsPort),
      ...(this.tracesRequests && { tracesRequests: true }),
      haproxyVersion: this.#haproxyVersion,
      failedPorts: this.#failedPorts,
      draining: this.#draining,
      ...(this.#waiting.length > 0 && { waiting: this.#waiting }),
      ...(this.#table?.kept && keptIn(this.#table)),
    };
  }

  /** Resolves after the first turn, in which every owner has its part. Backends that leave in later turns count as draining. */
  apply(table: ReceivedTable, position: FeedPosition = UNKNOWN_POSITION): Promise<void> {
    return this.#exclusively(async () => {
      // Readiness is part of the configuration file.
      if (this.#table === undefined) this.#worker = undefined;
      const before = this.status().kept;
      this.#table = tableToServe(this.#table, table);
      this.#position = position;
      if (table.traceKey !== undefined && KEY.test(table.traceKey)) this.#tracePeers &&= { ...this.#tracePeers, key: table.traceKey };
      this.#logKept(before);
      await this.#reconcile();
    });
  }

  /** Restarts HAProxy if it has exited or was updated, retries what has failed, and updates the draining instances. Call it periodically. */
  maintain(): Promise<void> {
    return this.#exclusively(async () => {
      const hasMoreTurns = this.#hasMoreTurns;
      this.#hasMoreTurns = false;
      const unchanged = this.#processWatch.unchanged(this.#worker?.pid);
      await this.#haproxy.limitLog();
      const processes = unchanged ?? (await this.#processWatch.record(() => this.#inspect()));
      if (this.#isAdopted && processes?.worker !== undefined) return;
      if (await this.#isProgramReplaced()) return await this.#reconcile({ mustReload: true });
      const isDue = this.#retryAt === undefined ? this.#worker === undefined : this.#options.now() >= this.#retryAt;
      await (isDue || hasMoreTurns ? this.#reconcile() : this.#drain(processes));
    });
  }

  /** Saves the table if it has changed. It is apart from `apply`, so that a slow or full disk delays no change. Calls must not overlap. */
  async save(): Promise<void> {
    const [table, position] = [this.#table, this.#position];
    if (table === undefined || table === this.#savedTable) return;
    await saveTable(this.#options.directory, table);
    this.#savedTable = table;
    this.#savedPosition = position;
  }

  async traffic(): Promise<Traffic["services"]> {
    await this.#exclusively(() => this.#recordTraffic());
    return this.#traffic.services;
  }

  /** Resolves with the totals of the HTTP routes, or with undefined if HAProxy cannot be read. */
  async currentTraffic(): Promise<Traffic["http"] | undefined> {
    const before = this.#traffic.http;
    await this.traffic();
    return this.#traffic.http === before ? undefined : this.#traffic.http;
  }

  /** Resolves with undefined if HAProxy cannot be read. */
  instanceTotals(serviceIds: ReadonlySet<string>): Promise<InstanceTotals | undefined> {
    return this.#exclusively(async () => await this.#worker?.instanceTotals(serviceIds).catch(() => undefined));
  }

  /** Returns the number of open requests whose clients have left, by service id. It is empty if HAProxy or the kernel cannot be read. */
  async closedClients(): Promise<ReadonlyMap<string, number>> {
    const worker = this.#worker;
    const { httpPort, httpsPort } = this.status();
    // In this order, a client that has just connected cannot be taken for one that has left.
    const streams = await this.#haproxy.control.streams().catch(() => []);
    const connected = await connectedClients([httpPort, httpsPort]);
    if (worker === undefined || worker !== this.#worker || connected === undefined) return new Map();
    return await countClosedClients(streams, connected, worker.serviceFinder());
  }

  /** Returns the instances of busy pools that do not get writes on reused connections yet; see write-reuse.ts. */
  async writeCandidates(): Promise<Candidate[]> {
    return (await this.#exclusively(async () => await this.#worker?.writeCandidates())) ?? [];
  }

  approveForWrites(candidates: readonly Candidate[]): Promise<void> {
    return this.#exclusively(async () => {
      try {
        await this.#worker?.approveForWrites(candidates);
      } catch (error) {
        await this.#recordTraffic();
        this.#worker = undefined;
        throw error;
      }
    });
  }

  #logKept(before: KeptSummary | undefined): void {
    const { log } = this.#options;
    const { kept } = this.status();
    if (kept !== undefined && before === undefined) {
      log.warn("the services framework has lost routes or certificates, which stay in effect; apply them again, or run mesarch snapshot accept", {
        ...kept,
      });
    }
    if (kept === undefined && before !== undefined) log.info("the ingress no longer keeps routes or certificates from before the restore");
  }

  async #exclusively<T>(work: () => Promise<T>): Promise<T> {
    await this.#mutex.acquire();
    return await work().finally(() => this.#mutex.release());
  }

  async #inspect(): Promise<Processes | undefined> {
    const processes = await this.#haproxy.processes();
    if (this.#worker !== undefined) {
      if (this.#worker.pid === processes?.worker) return processes;
      this.#options.log.warn("HAProxy's worker has exited, and is replaced");
      this.#worker = undefined;
      this.#retryAt = undefined;
    }
    const frontends = processes?.worker === undefined ? [] : await this.#haproxy.control.stats({ of: "frontends", columns: [] });
    const ports = frontends.flatMap(({ proxy }) => (proxy.startsWith(FRONTEND_PREFIX) ? [Number(proxy.slice(FRONTEND_PREFIX.length))] : []));
    const open: number[] = [];
    // The worker also lists the frontends that it has closed.
    for (const port of ports) if ((await listenError({ host: requiredAddress(this.#options.ip), port })) !== undefined) open.push(port);
    this.#ports = new WorkerPorts(open);
    return processes;
  }

  /** An update is reported once in a long while, so a new program that rejects the configuration causes no reload loop. */
  async #isProgramReplaced(): Promise<boolean> {
    const { program, log, now } = this.#options;
    if (this.#worker === undefined || now() < this.#updateCheckAt) return false;
    this.#updateCheckAt = now() + UPDATE_CHECK_MS;
    try {
      const files = await this.#updates.replacedFiles(program);
      if (files.length > 0) log.info("HAProxy was updated on disk, and is reloaded", { files });
      return files.length > 0;
    } catch (error) {
      log.warn("the updated HAProxy does not run, so the previous one keeps serving; reinstall it", { program, reason: failureReason(error) });
      return false;
    }
  }

  async #reconcile({ mustReload = false } = {}): Promise<void> {
    const { log, now } = this.#options;
    const processes = await this.#inspect();
    this.#isAdopted = false;
    this.#retryAt = now() + RETRY_MS;
    const problems = new Set<string>();
    const isNew: NoteProblem = (key) => {
      problems.add(key);
      return !this.#problems.has(key);
    };
    const valid = validTable(this.#table ?? emptyTable(), (key) => {
      if (isNew(`entry ${key}`)) log.warn("an invalid part of the routing table is ignored", { key });
    });
    const isAvailable = (port: number): Promise<boolean> => this.#isAvailable(port, isNew);
    this.#certificates.want(this.#options.httpsPort === 0 ? { ...valid, certificates: new Map() } : valid);
    this.#hasMoreTurns = false;
    try {
      // This comes first, so that routes follow their instances also while reloads fail, as with a full disk.
      const needs = await this.#takeTurn(valid, isAvailable);
      if (needs === undefined || mustReload) await this.#reload(valid, isAvailable);
      else await this.#reloadWithinBudget(valid, needs, processes?.oldWorkers ?? [], isNew);
    } finally {
      for (const [host, reason] of this.#certificates.rejected()) {
        if (isNew(`certificate ${host}`)) log.warn("HAProxy cannot use a certificate", { host, reason });
      }
      const own = ownPorts(this.#options);
      this.#failedPorts = routedPorts(valid).filter((port) => own.includes(port) || !this.#ports.open.has(port));
      this.#problems = problems;
    }
    if (problems.size === 0) this.#retryAt = undefined;
    await this.#drain(await this.#haproxy.processes());
  }

  /** HAProxy refuses a whole configuration if it cannot bind one port, so each new port is tried first. */
  async #isAvailable(port: number, isNew: NoteProblem): Promise<boolean> {
    const { ip, log } = this.#options;
    // A closed frontend can open again only with all its sockets.
    const host = this.#ports.configured.has(port) && this.#ipv6Ports.has(port) ? ip : requiredAddress(ip);
    const reason = this.#ports.open.has(port) ? undefined : await listenError({ host, port });
    if (reason !== undefined && isNew(`port ${port}`)) log.warn("the ingress cannot listen on a port, and keeps trying", { port, reason });
    return reason === undefined;
  }

  /** Returns the owner of each port on which the ingress should listen. */
  #wantedPorts(services: RoutingTable["services"]): Map<number, string> {
    const { reservedPorts = [] } = this.#options;
    const owners = new Map<number, string>();
    for (const { owner = "", pools } of services.values()) {
      for (const { tcpPorts } of pools) for (const port of tcpPorts) if (!reservedPorts.includes(port)) owners.set(port, owner);
    }
    for (const port of ownPorts(this.#options)) owners.set(port, INGRESS_ITSELF);
    return owners;
  }

  /** Changes the running worker, and returns what it cannot do. Returns undefined if the worker must be replaced. */
  async #takeTurn(table: RoutingTable, isAvailable: (port: number) => Promise<boolean>): Promise<ReloadNeeds | undefined> {
    const worker = this.#worker;
    if (worker === undefined) return undefined;
    const slots = this.#slots!;
    const refused = slots.admit(table.services);
    const turn = nextTurn(this.#turn.services, table.services);
    try {
      await worker.update(planFor({ ...table, services: turn.services }, { ...worker.plan, tracePeers: this.#tracePeers }, (key) => slots.has(key)));
      this.#turn = turn;
      await this.#ports.update(this.#haproxy.control, new Set(this.#wantedPorts(turn.services).keys()), isAvailable);
      const hasMoreCertificates = this.#ports.open.has(this.#options.httpsPort) && (await this.#certificates.takeTurn());
      this.#hasMoreTurns = hasMoreCertificates || !turn.isLast;
    } catch (error) {
      this.#options.log.info("a change needs a reload", { reason: (error as Error).message });
      await this.#recordTraffic();
      this.#worker = undefined;
      return undefined;
    }
    const needs: ReloadNeeds = new Map();
    const need = (owner: string, name: string | number): unknown => needs.set(owner, (needs.get(owner) ?? new Set()).add(name));
    for (const [owner, host] of [...refused, ...this.#certificates.awaitingReload()]) need(owner, host);
    for (const [port, owner] of this.#wantedPorts(table.services)) if (!this.#ports.configured.has(port)) need(owner, port);
    for (const [owner, host] of this.#passthroughNeeds(table, worker.plan)) need(owner, host);
    // Their routes work meanwhile, so none is named.
    for (const id of worker.servicesWithoutRoom()) need(turn.services.get(id)!.owner ?? "", "");
    return needs;
  }

  /** The first route with TLS passthrough needs a reload. So does the removal of the last one, after which HTTPS is faster again. */
  #passthroughNeeds({ services }: RoutingTable, { hasPassthrough }: Plan): [owner: string, host: string][] {
    const hosts = [...services.values()].flatMap(({ owner = "", pools }) =>
      pools.filter(passesTls).flatMap(({ httpRoutes }) => httpRoutes.map(({ host }): [string, string] => [owner, host])),
    );
    this.#passthroughOwner = hosts[0]?.[0] ?? this.#passthroughOwner;
    if (!hasPassthrough) return hosts;
    return hosts.length === 0 ? [[this.#passthroughOwner, ""]] : [];
  }

  /** Reloads if one of the owners has the budget for it. The changes of the others then take effect too. */
  async #reloadWithinBudget(table: RoutingTable, needs: ReloadNeeds, oldWorkers: readonly number[], isNew: NoteProblem): Promise<void> {
    const { log, now } = this.#options;
    const isAvailable = (port: number): Promise<boolean> => this.#isAvailable(port, isNew);
    const waiting: WaitingOwner[] = [];
    for (const [owner, names] of needs) {
      const reason = this.#reloads.obstacle(owner, oldWorkers, now());
      if (reason !== undefined) {
        waiting.push(waitingOwner(owner, reason, names));
        if (isNew(`reloads ${owner}`)) log.warn("an owner has used up its reloads of HAProxy, so its changes wait", { owner, reason });
        continue;
      }
      for (const name of names) {
        if (typeof name === "number" && !(await isAvailable(name))) continue;
        const [replaced, startedAt] = [this.#worker!.pid, now()];
        const after = await this.#reload(table, isAvailable);
        return this.#reloads.charge(owner, replaced, after, startedAt, now());
      }
    }
    this.#waiting = boundedWaiting(waiting);
  }

  /** Starts a worker with the whole table, except for certificates that have not had their turn. Returns the old workers. */
  async #reload(table: RoutingTable, isAvailable: (port: number) => Promise<boolean>): Promise<readonly number[]> {
    const { program, maxOldWorkers, log } = this.#options;
    const ports = new Set<number>();
    for (const port of this.#wantedPorts(table.services).keys()) if (await isAvailable(port)) ports.add(port);
    const plan = planFor(table, { ...newLayout(table, ports, ownPorts(this.#options)), tracePeers: this.#tracePeers });
    if (this.#worker === undefined) await this.#certificates.checkAll();
    const certificates = this.#certificates.nextList();
    await this.#recordTraffic();
    const keepAlive = await KeepAliveServers.forStart(plan);
    const wantedIpv6 = this.#options.ip === ALL_ADDRESSES ? ports : new Set<number>();
    const ipv4OnlyPorts = await takenIpv6Ports(wantedIpv6.difference(this.#ipv6Ports.intersection(this.#ports.open)));
    for (const port of ipv4OnlyPorts) log.warn("another program has the IPv6 side of a port, so the ingress serves only IPv4 there", { port });
    const previous = this.#worker;
    const settings = { ...this.#options, ipv4OnlyPorts, followsPassthrough: previous?.plan.hasPassthrough };
    const config = configFiles(plan, keepAlive, settings, this.#table !== undefined, this.#readiness);
    const files = [certificates.files(), config].values().flatMap((each) => each);
    const { worker, oldWorkers } = await this.#updates.recordStart(program, () => this.#haproxy.load(program, files));
    this.#worker = new Worker(this.#haproxy.control, worker!, plan, keepAlive);
    if (previous !== undefined) this.#oldWorkers.add(previous.pid, previous.plan.primaries);
    this.#workerReadiness = this.#readiness;
    this.#ports = new WorkerPorts(plan.ports);
    this.#ipv6Ports = wantedIpv6.difference(ipv4OnlyPorts);
    this.#slots = new SpareSlots(plan);
    this.#waiting = [];
    this.#turn = { services: table.services, lingering: [], isLast: true };
    this.#certificates.started(certificates);
    this.#hasMoreTurns = this.#certificates.hasSteps;
    this.#haproxyVersion = (await this.#haproxy.control.version()) ?? this.#haproxyVersion;
    log.info("started an HAProxy worker", { worker, ports: plan.ports.size, routes: plan.maps.routes.size });
    // The budget keeps owners below this limit. The reloads that cannot wait are rare, but their workers need a bound too.
    for (const pid of oldWorkers.slice(0, -2 * maxOldWorkers)) {
      log.warn("too many old HAProxy workers have connections, so the oldest is stopped", { worker: pid });
      this.#haproxy.signal("SIGTERM", pid);
    }
    return oldWorkers;
  }

  async #drain(processes: Processes | undefined): Promise<void> {
    const worker = this.#worker;
    if (worker === undefined) return;
    const current = await worker.drain(this.#options.now());
    const old = await this.#oldWorkers.drain(processes?.oldWorkers ?? [], (server) => !serverNames(worker.plan).has(server), worker.plan.primaries);
    this.#draining = [...new Set([...current, ...old, ...this.#turn.lingering].map(instanceOf))];
  }

  async #recordTraffic(): Promise<void> {
    if (this.#worker === undefined) return;
    const rows = await this.#worker.traffic().catch(() => []);
    if (rows.length > 0) this.#traffic.record(this.#worker.pid, this.#worker.plan, rows);
  }
}
