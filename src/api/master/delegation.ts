/** Authenticates and authorizes the users of a trusted framework, on that framework's request (6.11). */
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { defaultUserOf, delegateDenial, launcherFor, recordedRights, roleDenial } from "../../core/authorization/delegation.ts";
import { denial, nameOf, type Policy } from "../../core/authorization/policy.ts";
import type { Action } from "../../core/authorization/rules.ts";
import { authorizeRun, memoryLimitDenial } from "../../core/authorization/run-grant.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";
import { type EdgeCaller, type Grant, grantText, ITSELF } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import {
  type AuthorizeRequest,
  AuthorizeResponse,
  type LaunchCheck,
  type PermissionCheck,
  PermissionCheck_Action as CheckAction,
} from "../../wire/gen/mesarch/v1/delegation.ts";
import type { MetaRecord, OwnerRecord } from "../../wire/gen/mesarch/v1/registry.ts";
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

  #checkDenial(caller: EdgeCaller, { action, owner, user, role = "" }: PermissionCheck): string | undefined {
    if (action === CheckAction.ACTION_VIEW_ROLE) {
      return denial(this.#policy, caller, "viewRole", { roles: [role] }) ?? denial(this.#policy, caller, "viewQuota", { roles: [role] });
    }
    const known = actions.get(action);
    return known === undefined ? "this master does not know the action" : denial(this.#policy, caller, known, { owner, user });
  }

  /** It records nothing, so a deployer neither renews nor replaces the owner's rights. */
  #judgeForOwner(owner: string, launch: LaunchCheck): Partial<AuthorizeResponse> {
    const rights = recordedRights(this.#policy, owner, this.#recordOf(owner), this.#meta());
    if (!rights.ok) return { launchDenial: rights.error };
    return { launchDenial: this.#launchDenial(rights.value, launch, defaultUserOf(this.#policy, rights.value, launch.frameworkUser)) ?? "" };
  }

  async #authorizeLaunch(
    request: AuthorizeRequest,
    launch: LaunchCheck,
    framework: EdgeCaller,
    user: EdgeCaller,
  ): Promise<Partial<AuthorizeResponse>> {
    const defaultUser = defaultUserOf(this.#policy, user, launch.frameworkUser);
    const launchDenial = this.#launchDenial(user, launch, defaultUser);
    if (launchDenial !== undefined) {
      framework.audit?.("act for a user", { principal: user.principal, role: launch.role }, 403, launchDenial);
      return { launchDenial };
    }
    if (user.principal !== "") {
      const record = ownerRecord(user, user.session?.hasPassword ?? /^\s*basic /i.test(request.authorization ?? ""));
      await this.#operators.call({ allowStale: false, call: { $case: "recordOwner", value: { record } } }, ITSELF);
      framework.audit?.("act for a user", { principal: user.principal, role: launch.role }, 200);
    }
    return { defaultUser };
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
  const { id = "", parents = [], stamp = 0, generation } = user.credential ?? {};
  return { grant: grantText(user as Grant), credentialId: id, parents: [...parents], stamp, tokenGeneration: generation, hasPassword };
}
