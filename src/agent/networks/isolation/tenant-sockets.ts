/**
 * Opens the agent's connections for tenants (25.7). The rules recognize a socket by the user that created it, and Node cannot change the
 * user of one thread. So a helper process with a uid of the tenant's identity resolves the name, connects, and passes the socket back.
 * The kernel then judges every packet as it does those of the tenant's tasks, wherever a name or a redirect has led.
 *
 * Each group that contains a project, down to the third level, leaves one of the owner's helpers for its other groups, once it uses one
 * itself.
 */
import { Socket } from "node:net";
import { identityKey, type NetworkIdentity } from "../../../core/model/network/network-policy.ts";
import { groupsOf } from "../../../core/model/images/project-groups.ts";
import { abortable } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { type Connect, ContainerRefusal, type TenantConnections } from "../../../util/net/connect.ts";
import { type Helper, startHelper } from "../../containers/channels/helper-process.ts";
import { HELPER_NODE } from "../../containers/host/helper-node.ts";
import { hasAllIds, HELPER_IDS } from "../../containers/host/tenant-account.ts";
import type { HostIsolation } from "./isolation.ts";

/** Longer than the usual intervals of checks, so that a check does not start a process each time. */
const IDLE_MS = 90_000;
/** A helper takes about 10 MB of its own. Beyond `kept`, an idle one ends before another starts. */
const MAX_HELPERS = { kept: 32, perOwner: 8 } as const;
/** A user namespace lacks `HELPER_IDS`. No distribution assigns the ids from here on. */
const FIRST_SPARE_ID = 60_600;

/**
 * It keeps the real uid of root, so that no task can signal it. A socket is paused, because this process must not read from it.
 * A message without a host cancels the attempt with that id.
 */
const HELPER = `
  const uid = Number(process.argv[1]);
  process.setgroups([]); process.setegid(uid); process.seteuid(uid);
  const pending = new Map();
  process.on("disconnect", () => process.exit()).on("message", ({ id, host, port, localAddress }) => {
    if (host === undefined) return pending.get(id)?.destroy();
    const fail = (error) => {
      const { message, code, address } = error.errors?.find((each) => each.code === "ECONNREFUSED") ?? error.errors?.[0] ?? error;
      process.send({ id, message, code, address });
    };
    try {
      const socket = net.connect({ host, port, localAddress, noDelay: true }).pause().on("error", fail).on("close", () => pending.delete(id));
      pending.set(id, socket.on("connect", () => { pending.delete(id); process.send({ id }, socket); }));
    } catch (error) { fail(error); }
  });`;

interface Target {
  readonly host: string;
  readonly port: number;
  readonly localAddress: string | undefined;
}

interface Reply {
  readonly id: number;
  readonly message?: string;
  readonly code?: string;
  readonly address?: string;
}

type Rules = Pick<HostIsolation, "isActive" | "isIsolated" | "holdUser">;

export class TenantSockets implements TenantConnections, Disposable {
  readonly #rules: Rules;
  readonly #clock: Clock;
  /** By `identityKey`, the least recently used first. */
  readonly #helpers = new Map<string, SocketHelper>();
  readonly #usedIds = new Set<number>();
  /** Resolves when a helper becomes idle or ends. */
  #vacancy = Promise.withResolvers<void>();

  constructor(rules: Rules, clock: Clock) {
    this.#rules = rules;
    this.#clock = clock;
  }

  connectAs(tenant: NetworkIdentity, onWait?: (reason: string) => void): Connect | undefined {
    if (!this.#rules.isActive) return undefined;
    let hasWaited = false;
    return async (host, port, signal, localAddress) => {
      for (;;) {
        const busy = [...this.#helpers.values()].filter((each) => each.tenant.owner === tenant.owner && !each.isIdle).map((each) => each.tenant);
        if (mayConnect(tenant, busy)) return this.#helperOf(tenant).connect({ host, port, localAddress }, signal);
        if (!hasWaited) onWait?.(`waits, because this agent is already connecting for ${busy.length} other projects of '${printable(tenant.owner)}'`);
        hasWaited = true;
        await abortable(this.#vacancy.promise, signal);
      }
    };
  }

  isIsolated(address: string): boolean {
    return this.#rules.isIsolated(address);
  }

  [Symbol.dispose](): void {
    for (const helper of this.#helpers.values()) helper.end();
  }

  #helperOf(tenant: NetworkIdentity): SocketHelper {
    const key = identityKey(tenant);
    if (!this.#helpers.has(key)) this.#makeRoom(tenant.owner);
    const helper = this.#helpers.get(key) ?? this.#create(tenant);
    this.#helpers.delete(key);
    this.#helpers.set(key, helper);
    return helper;
  }

  #makeRoom(owner: string): void {
    const all = [...this.#helpers.values()];
    const own = all.filter((each) => each.tenant.owner === owner);
    const isAtShare = own.length >= MAX_HELPERS.perOwner;
    const evicted = (isAtShare ? own : all.length >= MAX_HELPERS.kept ? all : []).find(({ isIdle }) => isIdle);
    evicted?.end();
  }

  #create(tenant: NetworkIdentity): SocketHelper {
    let index = 0;
    while (this.#usedIds.has(index)) index += 1;
    if (index === HELPER_IDS.count) throw new MesarchError("exhausted", "this agent connects for too many tenants at once");
    this.#usedIds.add(index);
    const onVacancy = (): void => {
      this.#vacancy.resolve();
      this.#vacancy = Promise.withResolvers();
    };
    const onEnd = (): void => {
      this.#helpers.delete(identityKey(tenant));
      onVacancy();
    };
    return new SocketHelper({
      tenant,
      index,
      rules: this.#rules,
      clock: this.#clock,
      onIdle: onVacancy,
      onEnd,
      onFree: () => this.#usedIds.delete(index),
    });
  }
}

/**
 * `busy` are the owner's identities whose helpers are in use. A deploy token may be limited to any group around the project, and can
 * create groups within its own. So each of those groups that has a busy helper must leave one of the owner's helpers free.
 */
function mayConnect(tenant: NetworkIdentity, busy: readonly NetworkIdentity[]): boolean {
  if (busy.some((each) => identityKey(each) === identityKey(tenant))) return true;
  const around = ({ groups: [project] }: NetworkIdentity): string[] => groupsOf({ project });
  const keptFree = around(tenant).filter((group) => busy.some((each) => around(each).includes(group))).length;
  return busy.length + keptFree < MAX_HELPERS.perOwner;
}

interface HelperOptions {
  readonly tenant: NetworkIdentity;
  /** Selects its uid. */
  readonly index: number;
  readonly rules: Rules;
  readonly clock: Clock;
  readonly onIdle: () => void;
  /** Called once, when it takes no more requests. */
  readonly onEnd: () => void;
  /** Called once, when another helper may have its uid. */
  readonly onFree: () => void;
}

/** The process of one identity. Its uid keeps that identity until the process has ended and its last socket has closed. */
class SocketHelper {
  readonly tenant: NetworkIdentity;
  readonly #options: HelperOptions;
  readonly #started: Promise<Helper>;
  readonly #pending = new Map<number, PromiseWithResolvers<Socket>>();
  readonly #unused = Promise.withResolvers<void>();
  #hold: Disposable | undefined;
  #lastId = 0;
  /** Attempts and open sockets. */
  #uses = 0;
  #hasEnded = false;
  #cancelIdle = (): void => {};

  constructor(options: HelperOptions) {
    this.tenant = options.tenant;
    this.#options = options;
    this.#started = this.#start();
    this.#started.catch(() => this.end());
  }

  get isIdle(): boolean {
    return this.#uses === 0;
  }

  async connect(target: Target, signal: AbortSignal): Promise<Socket> {
    this.#uses += 1;
    this.#cancelIdle();
    try {
      const socket = await this.#request(await abortable(this.#started, signal), target, signal);
      return socket.once("close", () => this.#release());
    } catch (error) {
      this.#release();
      throw error;
    }
  }

  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#cancelIdle();
    this.#options.onEnd();
    if (this.isIdle) this.#unused.resolve();
    const exited = this.#started.then(({ child, failure }) => (child.kill("SIGKILL"), failure));
    void Promise.allSettled([exited, this.#unused.promise]).then(() => {
      this.#hold?.[Symbol.dispose]();
      this.#options.onFree();
    });
  }

  async #start(): Promise<Helper> {
    const { tenant, index, rules } = this.#options;
    const uid = ((await hasAllIds()) ? HELPER_IDS.first : FIRST_SPARE_ID) + index;
    this.#hold = await rules.holdUser(uid, tenant);
    const { child, failure } = startHelper([...HELPER_NODE, "-e", HELPER, "--", String(uid)], ["ipc"]);
    child.on("message", (reply: Reply, socket) => this.#receive(reply, socket));
    void failure.then((reason = "it has ended") => {
      this.end();
      for (const { reject } of this.#pending.values()) reject(helperError(reason));
    });
    return { child, failure };
  }

  async #request({ child }: Helper, target: Target, signal: AbortSignal): Promise<Socket> {
    // A process that could not be started for lack of descriptors has no channel.
    if (this.#hasEnded || !child.connected) throw helperError("it has ended");
    const [id, reply] = [(this.#lastId += 1), Promise.withResolvers<Socket>()];
    this.#pending.set(id, reply);
    child.send({ id, ...target }, () => {});
    try {
      return await abortable(reply.promise, signal);
    } catch (error) {
      if (signal.aborted) child.send({ id }, () => {});
      reply.promise.then((socket) => socket.destroy()).catch(() => {});
      throw error;
    } finally {
      this.#pending.delete(id);
    }
  }

  #receive({ id, message = "read ECONNRESET", code = "ECONNRESET", address = "" }: Reply, socket: unknown): void {
    const reply = this.#pending.get(id);
    if (socket instanceof Socket) {
      socket.on("error", () => {});
      return reply === undefined ? void socket.destroy() : reply.resolve(socket);
    }
    const Failure = code === "ECONNREFUSED" && this.#options.rules.isIsolated(address) ? ContainerRefusal : Error;
    reply?.reject(Object.assign(new Failure(message), { code }));
  }

  #release(): void {
    this.#uses -= 1;
    if (!this.isIdle) return;
    if (this.#hasEnded) return this.#unused.resolve();
    this.#cancelIdle = this.#options.clock.after(IDLE_MS, () => this.end());
    this.#options.onIdle();
  }
}

function helperError(reason: string): MesarchError {
  return new MesarchError("unavailable", `the process that connects for the task's owner failed: ${reason}`);
}
