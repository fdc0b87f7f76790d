/** The operator's client. This file has its commands, `queries.ts` its queries, and `connection.ts` follows the leader. */
import { randomUUID } from "node:crypto";
import { Metadata, status, type ServiceError } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type QuotaChange, updateQuotaRequest } from "./quota.ts";
import type { Grant } from "../../core/model/access/caller.ts";
import { AgentOperatorServiceClient } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import type { OperatorResponse } from "../../wire/gen/mesarch/v1/operator.ts";
import type { AuthorizeRequest, AuthorizeResponse, UploadedImages } from "../../wire/gen/mesarch/v1/delegation.ts";
import { authorizeUser } from "./authorize-user.ts";
import { checkAssignment } from "./check-assignment.ts";
import { AgentContainers } from "./agent-containers.ts";
import { idOf, invalidArgument, numberOf, objectOf, optionsOf, stringOf, stringsOf } from "../arguments.ts";
import { grpcError } from "../errors.ts";
import { type AuthorityChange, changeAuthority, createLoginLink, createToken, type LoginLink } from "./identities.ts";
import type { Leader } from "../discovery/leader.ts";
import { type DrainOptions, drainRequest, Maintenance } from "./maintenance.ts";
import { agentHttp } from "../transport/own-credentials.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import { type EndedCredentials, forgetAuthorities, type ForgetOptions } from "./forget-authority.ts";
import type { Renewals } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { RevokeOptions } from "./credentials.ts";
import type { OperationView } from "../../wire/gen/mesarch/v1/operations.ts";
import type { DeepPartial, Offer_Operation } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ReadOptions, Request, Succession } from "./options.ts";
import { countOf } from "./connection.ts";
import { type DaemonPage, readDaemonPage } from "./daemon-page.ts";
import { OperatorQueries } from "./queries.ts";
import { NEVER_CONNECTED, resolveOnAgent, sendSignal } from "./agent-calls.ts";
import { parseSignal } from "../../core/model/containers/signals.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { DEFAULT_VXLAN_PORT } from "../../core/model/network/cluster-network.ts";
import type { Priority } from "../../core/model/offers/priority.ts";
import type { ResolveImageRequest, ResolveImageResponse } from "../../wire/gen/mesarch/v1/images.ts";
import * as keys from "../option-keys.ts";
import { checkOptions, pickOptions } from "../unknown-options.ts";

export type { OperationFilter, OperatorOptions, ReadOptions, Request, Succession, TaskFilter } from "./options.ts";

/** A login link goes to a standby if no leader is found within this time. */
const LEADER_WAIT_MS = 2_000;

/**
 *     using operator = new OperatorClient({ masters: "10.0.0.1,10.0.0.2,10.0.0.3" });
 *     console.log((await operator.status()).leader);
 *
 * Calls reject with `MesarchError`: "no_leader", "not_found", "invalid", "refused", "conflict", "timed_out" (an order may
 * still take effect), or with the reason of the caller's signal.
 */
export class OperatorClient extends OperatorQueries implements Disposable {
  /** The maintenance schedule, and the progress of drains. */
  readonly maintenance: Maintenance = new Maintenance({
    schedule: (options) => this.connection.query({ $case: "getMaintenanceSchedule", value: {} }, "maintenanceSchedule", options),
    agents: (value, options) => this.connection.query({ $case: "listAgentMaintenance", value }, "agentMaintenance", options),
    command: (request, options) => this.connection.command(request, options),
  });

  /** The leader as far as known now. */
  get leader(): Leader | undefined {
    return this.connection.tracker.leader;
  }

  /** Resolves with the leader, once there is one newer than `after`. */
  async nextLeader(after: Epoch = NO_EPOCH, options: CallOptions = {}): Promise<Leader> {
    checkOptions("OperatorClient.nextLeader", options, keys.CALL);
    return this.connection.nextLeader(after, options);
  }

  /** Deletes a store permanently, by the id from `stores`. Rejects with "refused" while an instance of its framework runs. */
  async deleteStore(storeId: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.deleteStore", options, keys.CALL);
    return this.connection.command({ $case: "deleteStore", value: { storeId: idOf("store", storeId) } }, options);
  }

  /** Orders the end of a task; resolves when the order is durable, with what the master says. */
  async killTask(id: string, options: CallOptions & { readonly graceMs?: number } = {}): Promise<string> {
    checkOptions("OperatorClient.killTask", options, keys.KILL_TASK);
    const { graceMs } = optionsOf(options);
    const value = { id: idOf("task", id), graceMs: graceMs === undefined ? undefined : countOf("graceMs", graceMs) };
    return this.connection.command({ $case: "killTask", value }, options);
  }

  /**
   * Sends a signal, such as "HUP" or 1, to the first process of a task's command, or with `group` to its process group. Resolves with
   * the task. It is never retried: after "timed_out" or "unavailable" the signal may have been delivered.
   */
  async signalTask(id: string, signal: string | number, options: CallOptions & { readonly group?: boolean } = {}): Promise<TaskView> {
    checkOptions("OperatorClient.signalTask", options, keys.SIGNAL_TASK);
    const number = parseSignal(String(signal));
    if (number === undefined) throw invalidArgument("signal", "the name or number of a signal", signal);
    const task = await this.task(id, pickOptions(optionsOf(options), keys.CALL));
    if (task.finished) throw new MesarchError("conflict", `task "${id}" has ended`);
    await sendSignal(this.connection, task, number, options.group === true, options);
    return task;
  }

  /** @internal Asks the agent at this address for the digest of an image's tag. */
  async resolveImage(address: string, request: ResolveImageRequest, options: CallOptions = {}): Promise<ResolveImageResponse> {
    return resolveOnAgent(this.connection, address, request, options);
  }

  /** Hands leadership to a standby; resolves with the new leader. Never asked twice: that would hand over twice. */
  async stepDown(options: CallOptions = {}): Promise<Succession> {
    checkOptions("OperatorClient.stepDown", options, keys.CALL);
    return this.connection.succession({ $case: "stepDown", value: {} }, options);
  }

  /**
   * For drills: the leader's process ends by SIGKILL; resolves with the next leader. Rejects with "refused" where masters
   * run without `--allow-drills`. Never asked twice.
   */
  async crashLeader(options: CallOptions = {}): Promise<Succession> {
    checkOptions("OperatorClient.crashLeader", options, keys.CALL);
    return this.connection.succession({ $case: "crashLeader", value: {} }, options);
  }

  /** For drills: the same with SIGSTOP; after five seconds the process goes on, as a standby. */
  async hangLeader(options: CallOptions = {}): Promise<Succession> {
    checkOptions("OperatorClient.hangLeader", options, keys.CALL);
    return this.connection.succession({ $case: "hangLeader", value: {} }, options);
  }

  /**
   * For drills: an agent's process ends by SIGKILL; its tasks go on. Resolves when it is gone. Rejects with "refused" where
   * it runs without `--allow-drills`. `address`: of its door, as in its record.
   */
  async crashAgent(address: string, options: CallOptions = {}): Promise<void> {
    checkOptions("OperatorClient.crashAgent", options, keys.CALL);
    using agent = this.connection.agents.borrow(AgentOperatorServiceClient, stringOf("address", address));
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const timeout = callTimeout(optionsOf(options).timeoutMs ?? this.connection.timeoutMs);
    const call = agent.client.crash({}, new Metadata(), timeout, (error: ServiceError | null) => {
      // It cannot answer: a connection that breaks after the order went out is how it ends.
      if (error === null || (error.code === status.UNAVAILABLE && !NEVER_CONNECTED.test(error.details))) return resolve();
      reject(grpcError(error, `crash at agent ${address}`));
    });
    const stopListening = onAbort(options.signal, () => call.cancel());
    await promise.finally(stopListening);
  }

  /** @internal The containers of an agent, at the address of its HTTP API. */
  async containersAt(address: string): Promise<AgentContainers> {
    return new AgentContainers(address, await agentHttp(address, this.connection.own));
  }

  /** @internal Reads a page from the HTTP API of one daemon. */
  readPage(server: "master" | "agent", address: string, path: string, timeoutMs?: number): Promise<DaemonPage> {
    return readDaemonPage(this.connection.own, server, address, path, timeoutMs);
  }

  /** Declares an agent gone for good: its tasks count as ended, and it may never come back. */
  async markAgentGone(agentId: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.markAgentGone", options, keys.CALL);
    return this.connection.command({ $case: "markAgentGone", value: { agentId: idOf("agent", agentId) } }, options);
  }

  /** Removes a framework and ends its tasks. */
  async teardownFramework(frameworkId: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.teardownFramework", options, keys.CALL);
    return this.connection.command({ $case: "teardownFramework", value: { frameworkId: idOf("framework", frameworkId) } }, options);
  }

  /** A token for somebody new: as an admin, of a cluster whose masters are its authority. It can be used for `lifeMs`. */
  async createToken(grant: Grant, lifeMs: number, options: CallOptions = {}): Promise<string> {
    checkOptions<Pick<Grant, keyof typeof keys.GRANT>, typeof keys.GRANT>("OperatorClient.createToken", grant, keys.GRANT);
    checkOptions("OperatorClient.createToken", options, keys.CALL);
    const { kind, principal, holder, roles = [], users = [], project } = objectOf("grant", grant);
    stringOf("grant.kind", kind);
    const checked = {
      kind,
      principal: stringOf("grant.principal", principal),
      holder: holder === undefined ? undefined : stringOf("grant.holder", holder),
      roles: stringsOf("grant.roles", roles),
      users: stringsOf("grant.users", users),
      project: project && { id: stringOf("grant.project.id", project.id), owner: stringOf("grant.project.owner", project.owner) },
    };
    const life = Math.round(numberOf("lifeMs", lifeMs));
    // Of one whose answer is lost nobody knows.
    return this.connection.retry("createToken", options, (address, signal, timeoutMs) =>
      createToken(this.connection.masters, address, checked, life, timeoutMs, signal),
    );
  }

  /** Returns a link to the web UI that logs this client's principal in. It leads to the leader, or to any master if there is none. */
  async loginLink(options: CallOptions = {}): Promise<LoginLink> {
    checkOptions("OperatorClient.loginLink", options, keys.CALL);
    const { signal } = optionsOf(options);
    await this.nextLeader(NO_EPOCH, { signal, timeoutMs: LEADER_WAIT_MS }).catch(() => {});
    return this.connection.retry("loginLink", { ...options, allowStale: true }, (address, attempt, timeoutMs) =>
      createLoginLink(this.connection.masters, address, timeoutMs, attempt),
    );
  }

  /**
   * For admins. "replace" also renews this client's identity. "forget" waits up to a minute for the renewals of connected clients, and
   * then rejects with "conflict" if it would lock one out, unless `force` is set.
   */
  async changeAuthority(change: AuthorityChange, options: ForgetOptions = {}): Promise<void> {
    checkOptions("OperatorClient.changeAuthority", options, keys.FORCED_CALL);
    if (stringOf("change", change) === "forget") return void (await forgetAuthorities(this.connection, optionsOf(options)));
    const { address } = await this.connection.nextLeader(NO_EPOCH, options);
    const { identity } = this.connection.own;
    const held = identity?.held();
    await changeAuthority(this.connection.masters, address, change, options.timeoutMs ?? this.connection.timeoutMs);
    if (change === "replace" && held !== undefined) await identity!.renewOnRequest(held, address);
  }

  /** @internal The same as "forget", with its progress and its result. */
  forgetAuthorities(options: ForgetOptions, onProgress: (renewals: Renewals) => void): Promise<EndedCredentials> {
    return forgetAuthorities(this.connection, options, onProgress);
  }

  /** Revokes a token and, unless `keepCertificates` is set, the certificates that were obtained with it. For admins. */
  async revokeToken(id: string, options: RevokeOptions & { readonly keepCertificates?: boolean } = {}): Promise<string> {
    checkOptions("OperatorClient.revokeToken", options, keys.REVOKE_TOKEN);
    const { keepCertificates = false, force = false } = optionsOf(options);
    return this.connection.command(
      { $case: "revoke", value: { target: { $case: "tokenId", value: idOf("token", id) }, keepCertificates, force } },
      options,
    );
  }

  /** Revokes a certificate with all of its earlier and later renewals. For admins. */
  async revokeIdentity(id: string, options: RevokeOptions = {}): Promise<string> {
    checkOptions("OperatorClient.revokeIdentity", options, keys.FORCED_CALL);
    const { force = false } = optionsOf(options);
    return this.connection.command(
      { $case: "revoke", value: { target: { $case: "identityId", value: idOf("identity", id) }, keepCertificates: false, force } },
      options,
    );
  }

  /** Revokes all tokens and certificates that were issued to this principal so far, listed or not. For admins. */
  async revokePrincipal(principal: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.revokePrincipal", options, keys.CALL);
    return this.connection.command(
      { $case: "revoke", value: { target: { $case: "principal", value: stringOf("principal", principal) }, keepCertificates: false, force: false } },
      options,
    );
  }

  /** Revokes all tokens and certificates that were issued to this person so far. The services and jobs of the person's teams continue. */
  async revokeHolder(holder: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.revokeHolder", options, keys.CALL);
    return this.connection.command(
      { $case: "revoke", value: { target: { $case: "holder", value: stringOf("holder", holder) }, keepCertificates: false, force: false } },
      options,
    );
  }

  /**
   * Replaces the guarantees of a role, its limits, or both. Rejects with "invalid", and changes nothing, if the guarantees exceed the
   * cluster's capacity or a limit is below what the role consumes, unless `force` is set.
   *
   *     await operator.setQuota("ads", { guarantees: { cpus: 4 }, limits: { cpus: 16, mem: 32_768 } });
   */
  async setQuota(role: string, quota: QuotaChange, options: CallOptions & { readonly force?: boolean } = {}): Promise<string> {
    checkOptions("OperatorClient.setQuota", quota, keys.QUOTA);
    checkOptions("OperatorClient.setQuota", options, keys.FORCED_CALL);
    return this.connection.command(
      { $case: "updateQuota", value: updateQuotaRequest(role, quota, objectOf("options", options).force === true) },
      options,
    );
  }

  /** Also succeeds if the role has no quota. */
  async removeQuota(role: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.removeQuota", options, keys.CALL);
    return this.setQuota(role, { guarantees: {}, limits: {} }, pickOptions(optionsOf(options), keys.CALL));
  }

  /** Resolves once the registry has the current format. Every leader converts an older one by itself. */
  async convertRegistry(options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.convertRegistry", options, keys.CALL);
    return this.connection.command({ $case: "convertRegistry", value: {} }, options);
  }

  /**
   * Enables the cluster network, or changes its settings. Isolation and encryption stay as they are unless they are given.
   * Rejects with "conflict" if it is enabled with another range, or, without `force`, if a host cannot isolate or encrypt.
   */
  async enableNetwork(
    settings: {
      readonly range: string;
      readonly port?: number | undefined;
      readonly mtu?: number | undefined;
      readonly isIsolated?: boolean | undefined;
      readonly isEncrypted?: boolean | undefined;
      readonly force?: boolean | undefined;
    },
    options: CallOptions = {},
  ): Promise<string> {
    checkOptions("OperatorClient.enableNetwork", settings, keys.NETWORK);
    checkOptions("OperatorClient.enableNetwork", options, keys.CALL);
    const { range, port = DEFAULT_VXLAN_PORT, mtu = 0, isIsolated, isEncrypted, force } = objectOf("settings", settings);
    return this.connection.command({ $case: "setNetwork", value: { settings: { range, port, mtu, isIsolated, isEncrypted }, force } }, options);
  }

  /** Removes the cluster network from all agents, which kill the tasks in it. */
  async disableNetwork(options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.disableNetwork", options, keys.CALL);
    return this.connection.command({ $case: "setNetwork", value: {} }, options);
  }

  /** Lets only the cluster's hosts and the `allowed` addresses or ranges reach private ports and the DNS of services. */
  async restrictAccess(allowed: readonly string[] = [], options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.restrictAccess", options, keys.CALL);
    return this.#setHostAccess(true, [...stringsOf("allowed", allowed)], options);
  }

  /** Lets every source reach them. The allowed sources stay stored. */
  async unrestrictAccess(options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.unrestrictAccess", options, keys.CALL);
    return this.#setHostAccess(false, undefined, options);
  }

  /**
   * Makes ports such as `443` and `53/udp` public for the tasks of the framework with this name, or only for those named `taskName`.
   * It replaces an earlier declaration with the same names, and an empty list removes that.
   */
  async setPublicPorts(
    declaration: { readonly framework: string; readonly taskName?: string | undefined; readonly ports: readonly string[] },
    options: CallOptions = {},
  ): Promise<string> {
    checkOptions("OperatorClient.setPublicPorts", declaration, keys.PUBLIC_PORTS);
    checkOptions("OperatorClient.setPublicPorts", options, keys.CALL);
    const { framework, taskName = "", ports } = declaration;
    const value = { framework, taskName, ports: [...stringsOf("ports", ports)] };
    stringsOf("framework and taskName", [framework, taskName]);
    if ((await this.hostAccess(pickOptions(optionsOf(options), keys.CALL))).publicPorts === undefined) {
      throw new MesarchError("refused", "the leader runs an older version, which cannot store public ports", {
        remedy: "Upgrade all masters first.",
      });
    }
    return this.connection.command({ $case: "setPublicPorts", value }, options);
  }

  async #setHostAccess(isRestricted: boolean, allowed: string[] | undefined, options: CallOptions): Promise<string> {
    const sources = allowed ?? (await this.hostAccess(pickOptions(optionsOf(options), keys.CALL))).allowed;
    return this.connection.command({ $case: "setHostAccess", value: { isRestricted, allowed: sources } }, options);
  }

  /** For the framework `services`: these hosts belong to the cluster, although they may have no agent. */
  async reportClusterHosts(hosts: readonly string[], options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.reportClusterHosts", options, keys.CALL);
    return this.connection.command({ $case: "reportClusterHosts", value: { hosts: [...stringsOf("hosts", hosts)] } }, options);
  }

  /** Share of a role against others; 1 unless set. */
  async setWeight(role: string, weight: number, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.setWeight", options, keys.CALL);
    return this.connection.command({ $case: "setWeight", value: { role: stringOf("role", role), weight: numberOf("weight", weight) } }, options);
  }

  /** Sets the default priority of new tasks in a role and the roles below it. With `undefined`, the role inherits its priority again. */
  async setRolePriority(role: string, priority: Priority | undefined, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.setRolePriority", options, keys.CALL);
    const value = { role: stringOf("role", role), priority: stringOf("priority", priority ?? "") };
    return this.connection.command({ $case: "setRolePriority", value }, options);
  }

  /** Removes an agent's duplicates from the list of problems. A machine that has stored its refusal stays refused. */
  async forgetDuplicates(agentId: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.forgetDuplicates", options, keys.CALL);
    return this.connection.command({ $case: "forgetDuplicates", value: { agentId: idOf("agent", agentId) } }, options);
  }

  /** An agent that is not active gets no more tasks; those it has go on. */
  async setAgentActive(agentId: string, active: boolean, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.setAgentActive", options, keys.CALL);
    if (active === undefined) throw invalidArgument("active", "a boolean", active);
    return this.connection.command({ $case: "setAgentActive", value: { agentId: idOf("agent", agentId), active } }, options);
  }

  /**
   * Reserves or unreserves an agent's resources, or creates, resizes or destroys volumes there. Resolves when the operation is
   * committed; it is PENDING until the agent has carried it out. Retries never apply it twice. To retry it yourself after "timed_out",
   * give it an `id`. Rejects with "conflict" if the resources are missing or in use.
   */
  async applyOperation(agentId: string, operation: DeepPartial<Offer_Operation>, options: CallOptions = {}): Promise<OperationView> {
    checkOptions("OperatorClient.applyOperation", options, keys.CALL);
    const identified = { ...objectOf("operation", operation), id: operation.id ?? { value: randomUUID() } } as Offer_Operation;
    const request: Request = { $case: "applyOperation", value: { agentId: idOf("agent", agentId), operation: identified } };
    try {
      return await this.connection.traced(
        request,
        options,
        async (traced) => (await this.connection.query(request, "operations", traced)).operations[0]!,
      );
    } catch (error) {
      // A leader that waits for the agent does answer, with "unavailable".
      const last = error instanceof MesarchError && error.code === "timed_out" ? error.cause : undefined;
      if (!(last instanceof MesarchError) || last.code !== "unavailable") throw error;
      throw new MesarchError("timed_out", last.message, { cause: error });
    }
  }

  /** Deactivates an agent and empties it. Resolves when the drain is durable; `maintenance.agent` shows its progress. */
  async drainAgent(agentId: string, options: DrainOptions = {}): Promise<string> {
    checkOptions("OperatorClient.drainAgent", options, keys.DRAIN);
    return this.connection.command(drainRequest(agentId, options), options);
  }

  /** The agent stays deactivated, and tasks that are already being killed still end. */
  async cancelDrain(agentId: string, options: CallOptions = {}): Promise<string> {
    checkOptions("OperatorClient.cancelDrain", options, keys.CALL);
    return this.connection.command({ $case: "cancelDrain", value: { agentId: idOf("agent", agentId) } }, options);
  }

  /** Any request, with the envelope of its answer: the epoch and revision it is true for. */
  async call(given: Request, options: ReadOptions = {}): Promise<OperatorResponse> {
    checkOptions("OperatorClient.call", options, keys.READ);
    return this.connection.call(given, options);
  }

  /** For trusted frameworks, which normally use it through `Users`. */
  authorize(request: AuthorizeRequest, options: CallOptions = {}): Promise<AuthorizeResponse> {
    checkOptions("OperatorClient.authorize", options, keys.CALL);
    const allowStale = request.launch === undefined;
    return this.connection.retry("authorize", { ...options, allowStale }, (address, signal, timeoutMs) =>
      authorizeUser(this.connection.masters, address, request, timeoutMs, signal),
    );
  }

  /** @internal For trusted frameworks: whether the agent has a task with one of the images. A standby may lag, so the leader confirms a "no". */
  async agentNeedsImage(agentPrincipal: string, images: UploadedImages, options: CallOptions = {}): Promise<boolean> {
    const ask = (allowStale: boolean): Promise<boolean> =>
      this.connection.retry("check an agent's tasks", { ...options, allowStale }, (address, signal, timeoutMs) =>
        checkAssignment(this.connection.masters, address, { agentPrincipal, data: { $case: "images", value: images } }, timeoutMs, signal),
      );
    return (await ask(true)) || ask(false);
  }

  /** @internal For a process that ends then: its user's certificate may just be renewed. */
  settled(): Promise<void> {
    return this.connection.own.settled();
  }

  /** Closes its connections, as the end of a block does that has it with `using`. */
  close(): void {
    this[Symbol.dispose]();
  }

  /** Returns why the cluster cannot be used, for a caller that has waited this long. Undefined if it has a leader. */
  outage(waitedMs: number): MesarchError | undefined {
    return this.connection.tracker.outage(waitedMs);
  }

  [Symbol.dispose](): void {
    this.connection[Symbol.dispose]();
  }
}
