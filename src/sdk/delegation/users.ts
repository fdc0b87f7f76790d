/** Asks the masters who a user of a trusted framework is, and what that user may do. */
import { createHash } from "node:crypto";
import type { Project } from "../../core/model/access/caller.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import {
  type AuthorizeRequest,
  type AuthorizeResponse,
  type PermissionCheck,
  PermissionCheck_Action as CheckAction,
} from "../../wire/gen/mesarch/v1/delegation.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Owner } from "./owner.ts";
import * as optionKeys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface UserCredentials {
  /** The value of the Authorization header. */
  readonly authorization?: string | undefined;
  /** The client certificate and its issuers, in DER. Pass only a certificate that the user has presented in a TLS handshake. */
  readonly certificates?: readonly Uint8Array[] | undefined;
}

/**
 * `stop` kills, pauses or removes. `change` redefines, or starts tasks. `readSecrets` covers environments and the credentials in URIs.
 * `launch` is like `view`, but is also denied if the target's own rights have ended, so that its tasks cannot be launched.
 */
export type UserAction = "view" | "stop" | "change" | "readSecrets" | "launch";

/** Something that the framework keeps for a user, such as a service. */
export interface OwnedTarget {
  readonly owner: Owner;
  /** The user that its tasks run as, if its definition names one. */
  readonly user?: string | undefined;
}

export interface LaunchRequest {
  readonly role: string;
  /** A task as the definition would launch it, without an owner. Its id, agent and ports do not matter. */
  readonly task: TaskInfo;
  /** The framework would reserve resources and create volumes for it. Default false. */
  readonly usesVolumes?: boolean | undefined;
  /** With `keepsRights`: the owner of an existing definition. It stays the owner if a deployer or an admin changes the definition. */
  readonly owner?: Owner | undefined;
  /**
   * With `keepsRights`, only for an admin: gives the definition to the principal `to`, whose rights must permit the launch. That
   * principal may then use this framework's reservations for the owners in `reservedFor`.
   */
  readonly transfer?: { readonly to: string; readonly reservedFor: readonly string[] } | undefined;
}

export interface User {
  /** Empty on a cluster without authentication. */
  readonly principal: string;
  /** The person who holds the credential, if it names one. The principal is then that person's team. */
  readonly holder?: string | undefined;
  /** The id of the user's token or identity, as `mesarch token list` and `mesarch identity list` show it. */
  readonly credentialId?: string | undefined;
  /** Set for a deploy token; see `acceptsDeployers`. */
  readonly project?: Project | undefined;
  /** Returns one decision for each target. Targets with the same owner and user cost one check. */
  may(action: UserAction, targets: readonly OwnedTarget[]): Promise<boolean[]>;
  /** Returns for each role whether the user may see its reservations and its quota. Every user from `Users` has this method. */
  mayViewRoles?(roles: readonly string[]): Promise<boolean[]>;
  /** Rejects with "refused" and the reason. */
  require(action: UserAction, target: OwnedTarget): Promise<void>;
  /** Rejects with "refused" unless the user could launch this task itself. Resolves with the owner to store for `forOwner`. */
  authorizeLaunch(launch: LaunchRequest): Promise<Owner>;
}

export interface UsersOptions {
  /** An `OperatorClient` with the framework's identity. */
  readonly operator: { authorize(request: AuthorizeRequest): Promise<AuthorizeResponse> };
  /** The `user` that the framework subscribes with. Default: none. */
  readonly frameworkUser?: string | undefined;
  /**
   * Accepts deploy tokens. The masters deny their users every action, and judge their launches by the rights of the project's owner.
   * The framework must limit them to their `project`. Default false.
   */
  readonly acceptsDeployers?: boolean | undefined;
  /**
   * Each definition keeps the rights with which it was applied, so store the whole `Owner` with it. Default false: all launches of a
   * principal are judged by the credential that it presented last.
   */
  readonly keepsRights?: boolean | undefined;
  /** For tests. */
  readonly clock?: Clock;
}

/** A revocation or a changed ACL takes at most this much longer to apply here than on the masters. */
const CACHE_MS = 1_000;
const MAX_CACHED_USERS = 1_000;

const actions: Readonly<Record<UserAction, CheckAction>> = {
  view: CheckAction.ACTION_VIEW,
  stop: CheckAction.ACTION_STOP,
  change: CheckAction.ACTION_CHANGE,
  readSecrets: CheckAction.ACTION_READ_SECRETS,
  launch: CheckAction.ACTION_LAUNCH,
};

type Ask = (request: Partial<AuthorizeRequest>) => Promise<AuthorizeResponse>;

export class Users {
  readonly #options: UsersOptions;
  readonly #clock: Clock;
  /** By a digest of the credentials, oldest first. */
  readonly #cache = new Map<string, { readonly at: number; readonly user: Promise<AuthorizedUser> }>();
  /** Set while the latest answer is that callers without credentials may do everything. */
  #open: AuthorizedUser | undefined;

  constructor(options: UsersOptions) {
    checkOptions("Users", options, optionKeys.USERS);
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /** Rejects with "unauthenticated" for missing or invalid credentials, and with "refused" if this framework is not trusted. */
  authenticate({ authorization, certificates = [] }: UserCredentials): Promise<User> {
    const key = createHash("sha256")
      .update(JSON.stringify([authorization, certificates.map((each) => Buffer.from(each).toString("base64"))]))
      .digest("base64");
    const now = this.#clock.now();
    for (const [oldest, { at }] of this.#cache) {
      if (now - at < CACHE_MS && this.#cache.size < MAX_CACHED_USERS) break;
      this.#cache.delete(oldest);
    }
    const isAnonymous = authorization === undefined && certificates.length === 0;
    let user = this.#cache.get(key)?.user;
    if (user === undefined) {
      user = this.#identify((request) =>
        this.#options.operator.authorize({ authorization, certificates: [...certificates], checks: [], ...request }),
      );
      this.#cache.set(key, { at: now, user });
      if (isAnonymous) this.#rememberIfOpen(user);
    }
    // The API of an open cluster keeps answering while there is no master.
    return isAnonymous && this.#open !== undefined ? Promise.resolve(this.#open) : user;
  }

  /** Rejects with "refused" unless the caller is an agent, or the cluster authenticates no caller. The result may do nothing. */
  async authenticateAgent({ authorization, certificates = [] }: UserCredentials): Promise<User> {
    if (authorization === undefined && certificates.length === 0 && this.#open !== undefined) return agentUser("");
    const response = await this.#options.operator.authorize({ authorization, certificates: [...certificates], checks: [] });
    if (response.agent !== undefined || response.isOpen) return agentUser(response.agent ?? "");
    if (response.unauthenticated !== undefined) throw new MesarchError("unauthenticated", response.unauthenticated);
    throw new MesarchError("refused", `only agents may call this endpoint, and principal '${response.principal}' is not an agent`);
  }

  #rememberIfOpen(user: Promise<AuthorizedUser>): void {
    void user.then(
      (found) => void (this.#open = found.isOpen ? found : undefined),
      (error: unknown) => void (errorTable[toMesarchError(error).code].retryable || (this.#open = undefined)),
    );
  }

  async #identify(send: Ask): Promise<AuthorizedUser> {
    const ask: Ask = async (request) => {
      const response = await send({ ...request, ...(this.#options.acceptsDeployers === true && { acceptsDeployers: true }) });
      if (response.unauthenticated === undefined) return response;
      throw new MesarchError("unauthenticated", response.unauthenticated, { remedy: AUTHENTICATION_REQUIRED.remedy });
    };
    return new AuthorizedUser(await ask({}), ask, this.#options);
  }
}

function agentUser(principal: string): User {
  const refuse = (): Promise<never> => Promise.reject(new MesarchError("refused", "an agent may not act as a user"));
  return { principal, may: async (_action, targets) => targets.map(() => false), require: refuse, authorizeLaunch: refuse };
}

class AuthorizedUser implements User {
  readonly principal: string;
  readonly project: Project | undefined;
  readonly isOpen: boolean;
  readonly holder: string | undefined;
  readonly credentialId: string | undefined;
  readonly #ask: Ask;
  readonly #frameworkUser: string;
  readonly #keepsRights: true | undefined;
  /** The reason for each check that was made, or "" if it is allowed. */
  readonly #denials = new Map<string, string>();
  /** The latest launch, because the definitions of one request are often alike. */
  #launch: { readonly key: string; readonly owner: Owner } | undefined;

  constructor({ principal, holder, credentialId, isOpen, projectId, projectOwner = "" }: AuthorizeResponse, ask: Ask, options: UsersOptions) {
    this.principal = principal;
    this.holder = holder;
    this.credentialId = credentialId;
    this.project = projectId === undefined ? undefined : { id: projectId, owner: projectOwner };
    this.isOpen = isOpen;
    this.#ask = ask;
    this.#frameworkUser = options.frameworkUser ?? "";
    this.#keepsRights = options.keepsRights === true || undefined;
  }

  async may(action: UserAction, targets: readonly OwnedTarget[]): Promise<boolean[]> {
    return (await this.#check(action, targets)).map((denial) => denial === "");
  }

  async mayViewRoles(roles: readonly string[]): Promise<boolean[]> {
    const denials = await this.#decide(roles.map((role) => ({ action: CheckAction.ACTION_VIEW_ROLE, owner: "", user: "", role })));
    return denials.map((denial) => denial === "");
  }

  async require(action: UserAction, target: OwnedTarget): Promise<void> {
    const [denial] = await this.#check(action, [target]);
    if (denial !== "") throw new MesarchError("refused", denial!);
  }

  async authorizeLaunch({
    role,
    task: { command, container, resources, priority, limits: taskLimits },
    usesVolumes = false,
    owner: given,
    transfer,
  }: LaunchRequest): Promise<Owner> {
    const scalars = resources.flatMap(({ name, type, scalar }) => (scalar === undefined ? [] : [{ name, type, scalar, reservations: [] }]));
    const task: TaskInfo = {
      taskId: undefined,
      agentId: undefined,
      command: { uris: [], arguments: [], user: command?.user },
      container,
      resources: scalars,
      limits: taskLimits,
      priority,
    };
    const present: Owner | undefined = this.#keepsRights && (transfer === undefined ? given : { principal: transfer.to });
    const succession = { isNew: transfer !== undefined, predecessors: [...(transfer?.reservedFor ?? [])] };
    const stored = present && { principal: present.principal, rights: present.rights, defaultUser: given?.defaultUser ?? "", ...succession };
    const launch = { role, task, usesVolumes, frameworkUser: this.#frameworkUser, keepsRights: this.#keepsRights, owner: stored };
    const key = JSON.stringify(launch);
    if (this.#launch?.key === key) return this.#launch.owner;
    const { launchDenial, defaultUser, rights } = await this.#ask({ launch });
    if (launchDenial !== "") throw new MesarchError("refused", launchDenial);
    if (transfer !== undefined && rights === undefined)
      throw new MesarchError("conflict", "the leading master is too old for a transfer", { remedy: "Upgrade all masters first." });
    const renewed = {
      principal: present?.principal ?? this.principal,
      ...(defaultUser !== "" && { defaultUser }),
      ...(rights !== undefined && { rights }),
    };
    const owner = present !== undefined && rights === undefined ? present : renewed;
    this.#launch = { key, owner };
    return owner;
  }

  #check(action: UserAction, targets: readonly OwnedTarget[]): Promise<string[]> {
    const userOf = ({ owner, user }: OwnedTarget): string => user || owner.defaultUser || this.#frameworkUser;
    const rightsOf = ({ owner }: OwnedTarget): string | undefined => (action === "launch" ? owner.rights : undefined);
    return this.#decide(
      targets.map((target) => ({ action: actions[action], owner: target.owner.principal, user: userOf(target), rights: rightsOf(target) })),
    );
  }

  async #decide(checks: readonly PermissionCheck[]): Promise<string[]> {
    if (this.isOpen) return checks.map(() => "");
    const missing = new Map<string, PermissionCheck>();
    const keys = checks.map((check) => {
      const key = JSON.stringify(check);
      if (!this.#denials.has(key)) missing.set(key, check);
      return key;
    });
    const pending = [...missing];
    for (let at = 0; at < pending.length; at += limits.permissionChecks) {
      const batch = pending.slice(at, at + limits.permissionChecks);
      const { denials } = await this.#ask({ checks: batch.map(([, check]) => check) });
      for (const [i, [key]] of batch.entries()) this.#denials.set(key, denials[i] ?? "the master did not answer this check");
    }
    return keys.map((key) => this.#denials.get(key)!);
  }
}
