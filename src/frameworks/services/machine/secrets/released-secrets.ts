/**
 * Undoes a release's change of a secret together with the release. A value that `apply` stores is current immediately, and the secret's
 * history keeps the previous one. The versions that are defined afterwards belong to the release.
 *
 *     version 1 works ---- apply stores B, keeps A ---- version 2 ---+--- has worked:    A is deleted
 *                                                                    +--- rolled back:   A is current again
 *
 *     what happens while A is kept                                   A
 *     `apply` stores yet another value                               stays, because B has never worked
 *     `secret set` stores a value, or `apply` stores A               is deleted
 *     all of the release's rollouts that use the secret finish       is deleted
 *     one of them is rolled back to a version from before it         returns
 *     the secret belongs to a route or to backups                    is deleted, because a rollback keeps the current protections
 *
 * Another service of the release may have worked with B, and start an instance with A after the return. The next `apply` that stores B
 * replaces that instance, although its definition is unchanged.
 */
import type { App } from "../../definitions/app.ts";
import { protectionInSecret } from "../../definitions/protections.ts";
import type { Proposed } from "../changes/proposal.ts";
import { recordEvent } from "../history/history.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";
import { forgetPreviousValue, hasWithdrawnValue, type PreviousValue, previousValueOf } from "./secret-history.ts";
import { allSecretsOf, launchSecretsOf, liveServicesOf } from "./secret-users.ts";
import { replaceValue } from "./secrets.ts";

/** Call it before the changes are committed, so that no stored rollback lacks its secrets. */
export function returnPreviousSecrets(state: State, changes: readonly Proposed[]): void {
  for (const proposed of changes) forgetPreviousProtections(state, proposed);
  for (const { id, edit, after, runVersion } of changes) {
    const service = state.services.get(id);
    if (edit.isRollback !== true || service === undefined) continue;
    const { principal } = service.record.owner;
    const target = edit.basedOn ?? runVersion;
    // A rollback that keeps the mounts of an image gets a new run version, which does not belong to the release.
    const isStored = service.versions.has(target);
    for (const name of launchSecretsOf(currentVersion(service).app)) {
      const previous = previousValueOf(state, principal, name);
      if (previous === undefined || !isOfRelease(currentVersion(service).runVersion, previous)) continue;
      if (after !== undefined && isStored && isOfRelease(target, previous)) continue;
      if (isProtection(name, appsAround(state, principal, changes))) {
        forgetPreviousValue(state, principal, name);
        continue;
      }
      replaceValue(state, { principal, name, value: Uint8Array.fromBase64(previous.base64), isReturned: true });
      recordEvent(state, service, {
        kind: "rollout",
        message: `the secret ${name} has its value from before the release again`,
      });
    }
  }
}

/** Call it when the service's deployment has ended without a rollback. */
export function confirmReleasedSecrets(state: State, service: Service): void {
  const { principal } = service.record.owner;
  for (const name of launchSecretsOf(currentVersion(service).app)) {
    const previous = previousValueOf(state, principal, name);
    if (previous === undefined) continue;
    const released = liveServicesOf(state, principal).filter((each) => {
      const { app, runVersion } = currentVersion(each);
      return isOfRelease(runVersion, previous) && launchSecretsOf(app).includes(name);
    });
    if (released.some(hasWorked) && !released.some(isUnfinished)) forgetPreviousValue(state, principal, name);
  }
}

export function runsWithWithdrawnValue(state: State, id: string): boolean {
  const service = state.services.get(id);
  if (service === undefined || isRemoving(service)) return false;
  const { app, runVersion } = currentVersion(service);
  const current = service.instances.values().filter(({ record }) => record.runVersion === runVersion);
  const names = launchSecretsOf(app);
  return names.length > 0 && current.some((instance) => names.some((name) => hasWithdrawnValue(state, instance, name)));
}

/** A change of such a secret starts no rollout, so nothing else would delete its previous value. */
function forgetPreviousProtections(state: State, { owner, after }: Proposed): void {
  if (owner === undefined || after === undefined) return;
  for (const name of allSecretsOf(after)) if (isProtection(name, [after])) forgetPreviousValue(state, owner.principal, name);
}

function isOfRelease(runVersion: string, { lastVersionAt }: PreviousValue): boolean {
  return Date.parse(runVersion) > lastVersionAt;
}

function hasWorked(service: Service): boolean {
  return service.record.proven[0] === currentVersion(service).runVersion;
}

function isUnfinished(service: Service): boolean {
  return isDeploying(service) || service.record.deployment?.isHalted === true;
}

/** The owner's definitions before and after the changes. */
function appsAround(state: State, principal: string, changes: readonly Proposed[]): App[] {
  const before = liveServicesOf(state, principal).map((service) => currentVersion(service).app);
  return [...before, ...changes.flatMap(({ after }) => after ?? [])];
}

function isProtection(name: string, apps: readonly App[]): boolean {
  return apps.some((app) => protectionInSecret(app, name) !== undefined);
}
