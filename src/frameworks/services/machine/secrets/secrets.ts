/** Stored secrets. Each belongs to one principal, and only that principal's services and jobs can use it. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { keys, secretName } from "../records.ts";
import type { State } from "../state.ts";
import { Usage } from "../usage.ts";
import {
  deleteSecretHistory,
  forgetPreviousValue,
  type PreviousValue,
  previousValueOf,
  recordSecretChange,
  type SecretChange,
} from "./secret-history.ts";
import { servicesUsing } from "./secret-users.ts";

export interface PutSecretOptions {
  /** An empty value may replace another one. */
  readonly allowsEmpty?: boolean | undefined;
  /** A route's certificate may lose its intermediate. */
  readonly allowsBareCertificate?: boolean | undefined;
  /** `apply` stores the value, so a rollback can undo the change. */
  readonly isRelease?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export interface RemoveSecretOptions {
  /** Removes it although it is in use. */
  readonly force?: boolean | undefined;
  /** The names of the cron jobs that use it. */
  readonly jobs?: readonly string[] | undefined;
}

const MAX_SECRET_BYTES = 64 * 1024;
const MAX_NAMED_USERS = 10;

export function readSecret(state: State, { principal }: Owner, source: string): Uint8Array {
  const value = state.secrets.get(principal)?.get(secretName(source));
  if (value !== undefined) return value;
  const holder = principal === "" ? "there is" : `principal '${principal}' has`;
  throw new MesarchError("invalid", `${holder} no secret named ${JSON.stringify(source)}`, {
    remedy: "Store it first, with mesarch secret set.",
  });
}

/** Running instances keep the old value until they are restarted. Returns whether the value has changed. */
export function putSecret(state: State, principal: string, source: string, value: Uint8Array, options: PutSecretOptions = {}): boolean {
  const name = secretName(source);
  const key = keys.secret(principal, name);
  if (!/^\w[\w./-]{0,199}$/.test(name) || key.length > 500) {
    throw new MesarchError("invalid", "the secret's name is not valid", {
      remedy: "Use up to 200 letters, digits, dots, dashes, underscores and slashes.",
    });
  }
  if (value.length > MAX_SECRET_BYTES) throw new MesarchError("invalid", `a secret may have at most ${MAX_SECRET_BYTES / 1024} KiB`);
  const old = state.secrets.get(principal)?.get(name);
  if (old !== undefined && isBlank(value) && !isBlank(old) && options.allowsEmpty !== true) {
    throw new MesarchError("invalid", `the new value of the secret ${name} is empty, so the stored one was kept`, {
      remedy: `Check the command or file that provides it. To erase the value: mesarch secret set ${name} --allow-empty < /dev/null`,
    });
  }
  const isChanged = old === undefined || Buffer.compare(old, value) !== 0;
  const previous = options.isRelease === true && isChanged ? valueToKeep(state, previousValueOf(state, principal, name), old, value) : undefined;
  const growth = new Usage();
  growth.add(principal, { objects: old === undefined ? 1 : 0, bytes: value.length - (old?.length ?? 0) });
  state.usage.check(growth, state.settings);
  const change = { principal, name, value, allowsBareCertificate: options.allowsBareCertificate };
  const prepared = state.features.map((feature) => feature.prepareSecret?.(state, change));
  if (options.dryRun === true) return isChanged;
  if (isChanged) replaceValue(state, change, previous, prepared);
  else if (options.isRelease !== true) forgetPreviousValue(state, principal, name);
  return isChanged;
}

/** Checks nothing. `prepared` has the results of the features' `prepareSecret`. */
export function replaceValue(
  state: State,
  change: SecretChange,
  previous?: PreviousValue,
  prepared: readonly ((() => void) | undefined)[] = [],
): void {
  const { principal, name, value } = change;
  const key = keys.secret(principal, name);
  forget(state, principal, name);
  rememberSecret(state, principal, name, new Uint8Array(value));
  for (const finish of prepared) finish?.();
  // If only the first of the two writes is stored, the value that has worked must survive.
  if (previous !== undefined) recordSecretChange(state, change, previous);
  state.put(principal, key, value, { secret: true });
  for (const feature of state.features) feature.secretChanged?.(state, key);
  if (previous === undefined) recordSecretChange(state, change);
}

/** Returns what a rollback of the release that stores `value` brings back. `kept` is that of an earlier release, which has not worked. */
function valueToKeep(state: State, kept: PreviousValue | undefined, old: Uint8Array | undefined, value: Uint8Array): PreviousValue | undefined {
  if (kept !== undefined) return kept.base64 === value.toBase64() ? undefined : kept;
  return old && { base64: old.toBase64(), lastVersionAt: state.lastVersionAt };
}

/** `echo "$UNSET"` writes a line break. */
function isBlank(value: Uint8Array): boolean {
  return new TextDecoder().decode(value).trim() === "";
}

export function removeSecret(state: State, principal: string, source: string, { force = false, jobs = [] }: RemoveSecretOptions = {}): void {
  const name = secretName(source);
  if (state.secrets.get(principal)?.has(name) !== true)
    throw new MesarchError("not_found", `there is no secret named ${JSON.stringify(source.slice(0, 200))}`);
  const prepared = state.features.map((feature) => feature.prepareSecret?.(state, { principal, name, value: undefined }));
  const users = force ? [] : [...servicesUsing(state, principal, name), ...jobs.map((job) => `the job ${job}`)];
  if (users.length > 0) {
    const more = users.length > MAX_NAMED_USERS ? ` and ${users.length - MAX_NAMED_USERS} more` : "";
    throw new MesarchError("conflict", `the secret ${name} is used by ${users.slice(0, MAX_NAMED_USERS).join(", ")}${more}`, {
      remedy: "Change or remove those first. With --force, the secret is removed although they then fail.",
    });
  }
  forget(state, principal, name);
  for (const finish of prepared) finish?.();
  state.delete(keys.secret(principal, name));
  deleteSecretHistory(state, principal, name);
  for (const feature of state.features) feature.secretChanged?.(state, keys.secret(principal, name));
}

export function rememberSecret(state: State, principal: string, name: string, value: Uint8Array): void {
  state.secrets.set(principal, (state.secrets.get(principal) ?? new Map<string, Uint8Array>()).set(name, value));
  state.usage.add(principal, { objects: 1, bytes: value.length });
}

function forget(state: State, principal: string, name: string): void {
  const owned = state.secrets.get(principal);
  const value = owned?.get(name);
  if (owned === undefined || value === undefined) return;
  owned.delete(name);
  if (owned.size === 0) state.secrets.delete(principal);
  state.usage.add(principal, { objects: -1, bytes: -value.length });
}
