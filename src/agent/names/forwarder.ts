/**
 * Keeps the host's DNS forwarder running and configured. Queries never pass through the agent.
 *
 * It starts no process and no timer until the cluster has a services framework, and a container or the host's resolver needs it.
 */
import type { JoinedNetworks } from "../../core/interfaces/networks.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import { validDnsServer } from "../../core/model/network/service-dns.ts";
import { abortable, nextTick } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { ownAddresses } from "../../util/net/own-address.ts";
import type { MasterMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { ForwarderAddresses } from "./addresses.ts";
import { addLocalAddress, reachesForwarder, subnetsOf } from "./container-path.ts";
import { emptyState, type ForwarderState, type Problem, readForwarderState, writeForwarderState } from "./forwarder-state.ts";
import { attachHostResolver, detachHostResolver, readResolvConf, resolvConfChangedAt } from "./host-resolver.ts";
import { resolveServers, ServerList } from "./known-servers.ts";
import { OutageDetector } from "./outage.ts";
import { unboundConfig } from "./unbound-config.ts";
import { Unbound, unboundUser } from "./unbound.ts";
import { chooseUpstreams, DEFAULT_SERVER, hostServers, isResponse, probeZone } from "./upstreams.ts";
import type { ViewRecords } from "./view-records.ts";
import { Views } from "./views.ts";

export interface ForwarderOptions {
  /** With `off`, an Unbound that was started earlier is left running for the containers that use it. */
  readonly mode: "off" | "containers" | "host";
  readonly paths: { readonly dns: string; readonly unbound: string };
  readonly addresses: ForwarderAddresses;
  /** Whether the agent offers port 53 to tasks. */
  readonly offersDnsPort: boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called once for as long as a problem lasts. */
  readonly onProblem: (error: unknown) => void;
  /** Called when Unbound was restarted to run an updated program, and once for as long as that fails. */
  readonly onUpdate: (error?: unknown) => void;
}

/** They take over 10 s in all, so that a busy framework is not mistaken for a firewall. */
const FIRST_CONTACT_TRIES = 4;
const CHECK_MS = 2_000;
/** Steps that start programs or resolve host names are repeated after this time, or when their input changes. */
const RECHECK_MS = 60_000;
const UPDATE_CHECK_MS = 30_000;
/** An update of Unbound waits at most this long for the services framework to respond. */
const MAX_UPDATE_DELAY_MS = 24 * 3_600_000;

export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #unbound: Unbound;
  readonly #views: Views;
  readonly #list = new ServerList();
  readonly #state: ForwarderState;
  readonly #needed = Promise.withResolvers<void>();
  readonly #lastSteps = new Map<string, { readonly input: string; readonly at: number }>();
  #savedState = "";
  #hasRun = false;
  #outdatedSince: number | undefined;
  #upstreams: { readonly all: readonly string[]; readonly chosen: readonly string[] } = { all: [], chosen: [] };
  #queue: Promise<unknown> = Promise.resolve();

  private constructor(options: ForwarderOptions, stored: ForwarderState | undefined) {
    this.#options = options;
    this.#unbound = new Unbound(options.paths.unbound, options.clock, options.signal);
    this.#views = new Views(options.paths.unbound, options.signal);
    this.#state = { ...(stored ?? emptyState()), problems: {} };
    this.#list.announce(this.#state.servers, options.clock.now());
    if (stored !== undefined) this.#needed.resolve();
  }

  static async open(options: ForwarderOptions): Promise<Forwarder> {
    const stored = await readForwarderState(options.paths.dns).catch((error: unknown) => void options.onProblem(error));
    const forwarder = new Forwarder(options, stored);
    await forwarder.#views.recover().catch(options.onProblem);
    return forwarder;
  }

  /** Whether containers should resolve names through the forwarder. */
  get isInUse(): boolean {
    return this.#options.mode !== "off" && this.#list.servers.length > 0;
  }

  /** Whether Unbound has listened on its port since this agent process started. */
  get hasRun(): boolean {
    return this.#hasRun;
  }

  receive({ body }: MasterMessage): void {
    const { clock, mode } = this.#options;
    if (body?.$case === "ping") this.#list.expire(clock.now());
    if (body?.$case === "network") this.#state.clusterRange = body.value.settings?.range;
    if (body?.$case !== "serviceDns") return;
    const servers = body.value.servers.flatMap((server) => validDnsServer(server) ?? []);
    this.#list.announce(servers, clock.now());
    if (mode === "host") this.#needed.resolve();
  }

  /** Returns the name server for a container, or undefined if it cannot use the forwarder. `joined` is absent on the host's network. */
  async addressFor(joined: JoinedNetworks | undefined): Promise<string | undefined> {
    const { mode, addresses } = this.#options;
    if (mode === "off" || this.#list.servers.length === 0) return undefined;
    if (joined !== undefined && joined.hostAddress === undefined) return undefined;
    // `maintain` retries. Launches do not wait for that.
    if ("forwarder" in this.#state.problems) return undefined;
    this.#needed.resolve();
    return this.#serialized(async () => {
      if ("forwarder" in this.#state.problems || !(await this.#attempt("forwarder", () => this.#configure()))) return undefined;
      if (joined === undefined) return addresses.loopback;
      const key = `network ${joined.networks.map(({ name }) => name).join(", ")}`;
      if (this.#isDue(key, joined.hostAddress)) await this.#attempt(key, () => this.#admit(key, joined));
      return key in this.#state.problems ? undefined : addresses.linkLocal;
    });
  }

  /** Gives these records to the container with this address. Calls for one address must not overlap. Rejects if they are not in effect. */
  async setView(address: string, namespace: string, records: ViewRecords): Promise<void> {
    const isNewBlock = await this.#views.store(address, namespace, records);
    if (isNewBlock) await this.#serialized(() => this.#configure());
    await this.#views.send(address);
  }

  /** Rejects with a system error. */
  clearView(address: string): Promise<void> {
    return this.#serialized(() => this.#views.clear(address));
  }

  /** Records why the tables of stable addresses cannot be fetched. `maintain` stores it for `mesarch doctor`. */
  setTablesProblem(problem: Problem | undefined): void {
    if (problem === undefined) delete this.#state.problems["tables"];
    else this.#state.problems["tables"] = problem;
  }

  /** Runs until the signal fires. Unbound keeps running after that. */
  async maintain(): Promise<void> {
    const { signal, clock, mode, addresses } = this.#options;
    await abortable(this.#needed.promise, signal);
    if (mode !== "host") await this.#serialized(() => this.#attempt("host", () => detachHostResolver(addresses, signal)));
    if (mode === "off") return;
    const outages = new OutageDetector(this.#unbound, signal);
    for (;;) {
      await this.#serialized(async () => {
        const isRunning = await this.#attempt("forwarder", () => this.#configure());
        if (isRunning && mode === "host") await this.#attachHost();
        if (isRunning && this.#isDue("update", "", UPDATE_CHECK_MS)) await this.#update(outages);
      });
      await nextTick(CHECK_MS, signal, clock);
      await Promise.all([this.#checkUpstreams(), outages.check(this.#state.servers)]);
    }
  }

  async #configure(): Promise<void> {
    const { addresses, signal, offersDnsPort } = this.#options;
    const state = this.#state;
    const listed = this.#list.servers;
    if (this.#isDue("servers", listed)) {
      state.servers = await resolveServers(listed, state.servers);
      this.#recordStep("servers", listed);
    }
    const { servers } = state;
    if (offersDnsPort || servers.some(({ ip, port }) => port === 53 && ownAddresses().includes(ip))) {
      throw new MesarchError("conflict", "the forwarder would keep a task or the services framework from listening on port 53", {
        remedy: "Use another --dns-port, and leave 53 out of the agent's ports. Or set --service-names off.",
      });
    }
    await this.#requireReachedServer();
    const all = hostServers(await readResolvConf());
    if (String(all) !== String(this.#upstreams.all)) {
      this.#upstreams = { all, chosen: String(all) === DEFAULT_SERVER ? await this.#chooseUpstreams(all) : all.slice(0, 1) };
    }
    const subnets = [...new Set(Object.values(state.subnets).flat())];
    const privateRanges = [state.clusterRange ?? [], state.subnets["network bridge"] ?? []].flat();
    await this.#save();
    const [user, viewBlocks] = [await unboundUser(), this.#views.blocks];
    const config = unboundConfig({ addresses, user, subnets, viewBlocks, privateRanges, servers, upstreams: this.#upstreams.chosen });
    const hasStarted = await this.#unbound.run(config);
    this.#hasRun = true;
    if (hasStarted) {
      this.#outdatedSince = undefined;
      delete state.problems["update"];
    }
    if (subnets.length > 0) await addLocalAddress(addresses.linkLocal, signal);
    await this.#views.sendAll();
  }

  /**
   * The firewall of an upgraded cluster may block the framework's DNS port. Containers search its domain first, so they would lose
   * the host's short names. The mode `host` is an explicit request for the forwarder.
   */
  async #requireReachedServer(): Promise<void> {
    const { mode, signal } = this.#options;
    const state = this.#state;
    if (mode !== "host" && state.hasReachedServer !== true) {
      const outcomes = await Promise.all(
        state.servers.map(({ ip, port, domains }) => probeZone(hostPort(ip, port), domains[0]!, signal, FIRST_CONTACT_TRIES)),
      );
      signal.throwIfAborted();
      if (!outcomes.some(isResponse)) {
        throw new MesarchError("unavailable", "no DNS server of the services framework has responded to this host yet", {
          remedy: "Open its --dns-port to the agents for UDP and TCP, and restart the containers.",
        });
      }
    }
    state.hasReachedServer = true;
  }

  /** A container that cannot reach the forwarder would resolve no name at all, so the path is tested. */
  async #admit(key: string, { namespace, hostAddress }: JoinedNetworks): Promise<void> {
    const { addresses, paths, signal } = this.#options;
    const subnets = await subnetsOf(namespace, signal);
    // After a network has got a new subnet, containers may still run in the previous one.
    this.#state.subnets[key] = [...new Set([...subnets, ...(this.#state.subnets[key] ?? [])])].slice(0, subnets.length + 1);
    await this.#configure();
    const isReached = await reachesForwarder({ namespace, address: addresses.linkLocal, unboundDirectory: paths.unbound }, signal);
    this.#recordStep(key, hostAddress);
    if (isReached) return;
    throw new MesarchError("unavailable", `containers on the ${key} cannot reach the forwarder`, {
      remedy: `Allow UDP and TCP from ${subnets.join(", ")} to port 53 of ${addresses.linkLocal} in the host's firewall. Restart them a minute later.`,
    });
  }

  /** A DHCP client may rewrite the host's file at any time. */
  async #attachHost(): Promise<void> {
    const { addresses, signal } = this.#options;
    const domains = [...new Set(this.#state.servers.flatMap((server) => server.domains))];
    // The host may have restored the very text that the last step replaced, so the time of the change is the input.
    const input = [domains, await resolvConfChangedAt()];
    if (domains.length === 0 || !this.#isDue("host", input)) return;
    await this.#attempt("host", () => attachHostResolver(addresses, domains, signal));
    this.#recordStep("host", input);
  }

  /** While the framework is down, Unbound's cache is the only source of the names of services, and a restart would empty it. */
  async #update(outages: OutageDetector): Promise<void> {
    const { clock, onUpdate } = this.#options;
    this.#recordStep("update", "");
    if (!(await this.#unbound.isOutdated())) return;
    const now = clock.now();
    this.#outdatedSince ??= now;
    if (now - this.#outdatedSince < MAX_UPDATE_DELAY_MS && !(await outages.isAnswering(this.#state.servers))) return;
    if (!(await this.#attempt("update", () => this.#unbound.update(), onUpdate))) return;
    this.#outdatedSince = undefined;
    onUpdate();
  }

  /** An idle host sends no probes. */
  async #checkUpstreams(): Promise<void> {
    const { all, chosen } = this.#upstreams;
    if (String(chosen) === all[0] && (all.length < 2 || !(await this.#unbound.hasQueried(all[0])))) return;
    this.#upstreams = { all, chosen: await this.#chooseUpstreams(all) };
  }

  #chooseUpstreams(all: readonly string[]): Promise<readonly string[]> {
    return chooseUpstreams(all, (server) => probeZone(server, ".", this.#options.signal));
  }

  #isDue(step: string, input: unknown, intervalMs = RECHECK_MS): boolean {
    const last = this.#lastSteps.get(step);
    return last?.input !== JSON.stringify(input) || this.#options.clock.now() - last.at >= intervalMs;
  }

  #recordStep(step: string, input: unknown): void {
    this.#lastSteps.set(step, { input: JSON.stringify(input), at: this.#options.clock.now() });
  }

  /** Records a failure under `key`, and returns whether the work succeeded. It rejects only when the agent stops. */
  async #attempt(key: string, work: () => Promise<void>, report = this.#options.onProblem): Promise<boolean> {
    const { problems } = this.#state;
    try {
      await work();
      delete problems[key];
    } catch (error) {
      this.#options.signal.throwIfAborted();
      if (!(key in problems)) report(error);
      const { message, remedy } = error as MesarchError;
      problems[key] = { message, remedy };
    }
    // The next call of `#configure` reports a failure.
    await this.#save().catch(() => {});
    return !(key in problems);
  }

  async #save(): Promise<void> {
    const text = JSON.stringify(this.#state);
    if (text !== this.#savedState) await writeForwarderState(this.#options.paths.dns, this.#state);
    this.#savedState = text;
  }

  #serialized<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }
}
