/** Authenticates and authorizes the users of a trusted framework, on that framework's request (6.11). */
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { defaultUserOf, delegateDenial, launcherFor, roleDenial } from "../../core/authorization/delegation.ts";
import { findKept, recordedRights, rightsText } from "../../core/authorization/owner-rights.ts";
import { denial, nameOf, type Policy } from "../../core/authorization/policy.ts";
import type { Action } from "../../core/authorization/rules.ts";
import { authorizeRun, memoryLimitDenial } from "../../core/authorization/run-grant.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";
import { type EdgeCaller, type Grant, ITSELF, readGrant } from "../../core/model/access/caller.ts";
import type { Checked } from "../../core/model/checked.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import {
  type AuthorizeRequest,
  AuthorizeResponse,
  type LaunchCheck,
  type PermissionCheck,
  PermissionCheck_Action as CheckAction,
  type StoredOwner,
} from "../../wire/gen/mesarch/v1/delegation.ts";
import { type MetaRecord, OwnerRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { OperatorCalls } from "./operator-calls.ts";
import { throwIfDenied } from "../permission.ts";
import { priorityDenial } from "../../core/authorization/priority.ts";

/** Identifies the user whose credentials a framework passes on. Rejects with `unauthenticated`. */
export type IdentifyUser = (credentials: Pick<AuthorizeRequest, "authorization" | "certificates">) => Promise<EdgeCaller>;

const actions: ReadonlyMap<CheckAction, Action> = new Map<CheckAction, Action>([
  [CheckAction.ACTION_VIEW, "viewTask"],
  [CheckAction.ACTION_STOP, "killTask"],
  [CheckAction.ACTION_CHANGE, "changeDefinition"],
  [CheckAction.ACTION_READ_SECRETS, "viewDefinitionSecrets"],
]);

export class Delegation {
  readonly #policy: Policy;
  readonly #operators: OperatorCalls;
  readonly #meta: () => MetaRecord | undefined;
  readonly #recordOf: (owner: string) => OwnerRecord | undefined;

  constructor(policy: Policy, operators: OperatorCalls, meta: () => MetaRecord | undefined, recordOf: (owner: string) => OwnerRecord | undefined) {
    this.#recordOf = recordOf;
    this.#meta = meta;
    this.#policy = policy;
    this.#operators = operators;
  }

  /** Rejects if `framework` may not act for users. A problem with the user's credentials is part of the response. */
  async authorize(request: AuthorizeRequest, framework: EdgeCaller, identify: IdentifyUser): Promise<AuthorizeResponse> {
    const policy = this.#policy;
    throwIfDenied(delegateDenial(policy, framework));
    if (request.checks.length > limits.permissionChecks) throw new MesarchError("invalid", `a request may have ${limits.permissionChecks} checks`);
    const user = await identify(request).catch((error: unknown) => {
      const { code, message } = toMesarchError(error);
      if (code !== "unauthenticated") throw error;
      framework.audit?.("authenticate a user", undefined, 401, message);
      return message;
    });
    if (typeof user === "string") return AuthorizeResponse.create({ unauthenticated: user });
    if (user.kind === "anybody") return AuthorizeResponse.create({ unauthenticated: AUTHENTICATION_REQUIRED.message });
    const { principal, project } = user;
    const held = { holder: user.holder, credentialId: user.credential?.id };
    if (project !== undefined && request.acceptsDeployers === true) {
      const denials = request.checks.map(() => `${nameOf(user)} may only deploy ${project.id}`);
      const launch = request.launch && this.#judgeForOwner(project.owner, request.launch);
      // The prefix keeps the token's name apart from the principals that own things.
      const deployer = { principal: `deployer:${principal}`, projectId: project.id, projectOwner: project.owner };
      return AuthorizeResponse.create({ ...deployer, ...held, denials, ...launch });
    }
    const excluded = denial(policy, user, "viewCluster");
    const agent = user.kind === "agent" || user.kind === undefined ? principal : undefined;
    if (excluded !== undefined) return AuthorizeResponse.create({ unauthenticated: excluded, agent });
    return AuthorizeResponse.create({
      principal,
      ...held,
      agent,
      isOpen: user.kind === undefined && policy.acls === undefined,
      denials: request.checks.map((check) => this.#checkDenial(user, check) ?? ""),
      ...(request.launch && (await this.#authorizeLaunch(request, request.launch, framework, user))),
    });
  }

  #checkDenial(caller: EdgeCaller, { action, owner, user, role = "", rights }: PermissionCheck): string | undefined {
    if (action === CheckAction.ACTION_LAUNCH) {
      const found = owner === "" ? undefined : this.#rightsOf(owner, rights);
      return denial(this.#policy, caller, "viewTask", { owner, user }) ?? (found?.ok === false ? found.error : undefined);
    }
    if (action === CheckAction.ACTION_VIEW_ROLE) {
      return denial(this.#policy, caller, "viewRole", { roles: [role] }) ?? denial(this.#policy, caller, "viewQuota", { roles: [role] });
    }
    const known = actions.get(action);
    return known === undefined ? "this master does not know the action" : denial(this.#policy, caller, known, { owner, user });
  }

  #rightsOf(owner: string, id: string | undefined): Checked<Grant> {
    return recordedRights(this.#policy, owner, this.#recordOf(owner), this.#meta(), id);
  }

  /** It records nothing, so a deployer neither renews nor replaces the owner's rights. */
  #judgeForOwner(owner: string, launch: LaunchCheck): Partial<AuthorizeResponse> {
    const rights = this.#rightsOf(owner, launch.owner?.rights);
    if (!rights.ok) return { launchDenial: rights.error };
    return { launchDenial: this.#launchDenial(rights.value, launch, defaultUserOf(this.#policy, rights.value, launch.frameworkUser)) ?? "" };
  }

  async #authorizeLaunch(
    request: AuthorizeRequest,
    launch: LaunchCheck,
    framework: EdgeCaller,
    user: EdgeCaller,
  ): Promise<Partial<AuthorizeResponse>> {
    if (launch.owner?.isNew === true) return this.#authorizeTransfer(launch, launch.owner, user);
    const defaultUser = defaultUserOf(this.#policy, user, launch.frameworkUser);
    const launchDenial = this.#launchDenial(user, launch, defaultUser);
    if (launchDenial !== undefined) {
      framework.audit?.("act for a user", { principal: user.principal, role: launch.role }, 403, launchDenial);
      return { launchDenial };
    }
    if (user.principal === "") return { defaultUser };
    const { owner, keepsRights } = launch;
    const hasPassword = user.session?.hasPassword ?? /^\s*basic /i.test(request.authorization ?? "");
    const isOwn = keepsRights !== true || owner === undefined || owner.principal === user.principal;
    const record = isOwn ? ownerRecord(user, hasPassword) : this.#successionTo(owner, user);
    const rights = record && (await this.#record(record, keepsRights));
    framework.audit?.("act for a user", { principal: user.principal, role: launch.role }, 200);
    return { defaultUser: isOwn ? defaultUser : "", rights };
  }

  /**
   * Takes the latest rights of the new owner that permit the launch, or else those of a token with only the definition's role. A tenant's
   * definition gets rights that include root only if no others permit it, because its tasks would begin to run as root.
   */
  async #authorizeTransfer(launch: LaunchCheck, owner: StoredOwner, user: EdgeCaller): Promise<Partial<AuthorizeResponse>> {
    const { principal, predecessors } = owner;
    if (user.kind !== "admin") return { launchDenial: `${nameOf(user)} may not give a definition to another owner: only an authenticated admin may` };
    const recorded = [...(this.#recordOf(principal)?.kept ?? []).map(({ id }) => id).toReversed(), undefined].map((id) =>
      this.#rightsOf(principal, id),
    );
    const own = principal === user.principal ? [user as Grant] : [];
    const candidates = [
      ...own,
      ...recorded.flatMap((each) => (each.ok ? [each.value] : [])),
      { kind: "framework", principal, roles: [launch.role] } as const,
    ];
    const gainsRoot = (grant: Grant): number => Number(owner.defaultUser !== "" && defaultUserOf(this.#policy, grant, launch.frameworkUser) === "");
    let launchDenial: string | undefined;
    for (const grant of candidates.toSorted((a, b) => gainsRoot(a) - gainsRoot(b))) {
      const defaultUser = defaultUserOf(this.#policy, grant, launch.frameworkUser);
      launchDenial = this.#launchDenial(grant, launch, defaultUser);
      if (launchDenial !== undefined) continue;
      for (const predecessor of new Set(predecessors).difference(new Set([principal, ""]))) {
        const value = { record: ownerRecord({ kind: "viewer", principal: predecessor }, false), heir: principal };
        await this.#operators.call({ allowStale: false, call: { $case: "recordOwner", value } }, ITSELF);
      }
      const hasPassword = this.#policy.passwordGrants?.get(principal) === grant;
      return { defaultUser, rights: await this.#record(ownerRecord(grant, hasPassword), true) };
    }
    return { launchDenial };
  }

  /** A definition that had no restrictions, such as a departed admin's, gets the rights of the admin who applies it next. */
  #successionTo({ principal, rights, defaultUser }: StoredOwner, user: EdgeCaller): OwnerRecord | undefined {
    if (user.kind !== "admin" || principal === "" || defaultUser !== "" || this.#rightsOf(principal, rights).ok) return undefined;
    return ownerRecord({ kind: "admin", principal }, false);
  }

  /** Returns the id of the rights if they are kept. */
  async #record(record: OwnerRecord, keeps: boolean | undefined): Promise<string | undefined> {
    await this.#operators.call({ allowStale: false, call: { $case: "recordOwner", value: { record, keeps } } }, ITSELF);
    if (keeps !== true) return undefined;
    const kept = findKept(this.#recordOf(readGrant(record.grant)!.principal), record, this.#meta());
    if (kept === undefined) throw new MesarchError("unavailable", "the user's rights changed while they were being recorded; try again");
    return kept.id;
  }

  #launchDenial(user: EdgeCaller, { role, task: given, usesVolumes, frameworkUser }: LaunchCheck, defaultUser: string): string | undefined {
    const resources = Resources.fromMesos(given?.resources ?? []);
    if (!resources.ok) throw new MesarchError("invalid", resources.error);
    const task = { container: given?.container, command: { uris: [], arguments: [], user: given?.command?.user || defaultUser } };
    const launcher = launcherFor(user, frameworkUser, task);
    const denied =
      roleDenial(this.#policy, launcher, role, usesVolumes) ?? priorityDenial(this.#policy, this.#meta(), launcher.caller, role, given?.priority);
    if (denied !== undefined) return denied;
    const grant = authorizeRun(this.#policy, launcher, task);
    return grant.ok ? memoryLimitDenial(this.#policy, grant.value, resources.value, given?.limits) : grant.error;
  }
}

function ownerRecord(user: EdgeCaller, hasPassword: boolean): OwnerRecord {
  const { id = "", stamp = 0 } = user.credential ?? {};
  return OwnerRecord.create({ grant: rightsText(user as Grant), credentialId: id, stamp, hasPassword });
}
