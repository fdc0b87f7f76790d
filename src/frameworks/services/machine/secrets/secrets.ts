/** Stored secrets. Each belongs to one principal, and only that principal's services and jobs can use it. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { keys, secretName } from "../records.ts";
import type { State } from "../state.ts";
import { Usage } from "../usage.ts";
import { deleteSecretHistory, recordSecretChange } from "./secret-history.ts";

const MAX_SECRET_BYTES = 64 * 1024;

export function readSecret(state: State, { principal }: Owner, source: string): Uint8Array {
  const value = state.secrets.get(principal)?.get(secretName(source));
  if (value !== undefined) return value;
  const holder = principal === "" ? "there is" : `principal '${principal}' has`;
  throw new MesarchError("invalid", `${holder} no secret named ${JSON.stringify(source)}`, {
    remedy: "Store it first, with mesarch secret set.",
  });
}

/** Running instances keep the old value until they are restarted. Returns whether the value has changed. */
export function putSecret(state: State, principal: string, source: string, value: Uint8Array): boolean {
  const name = secretName(source);
  const key = keys.secret(principal, name);
  if (!/^\w[\w./-]{0,199}$/.test(name) || key.length > 500) {
    throw new MesarchError("invalid", "the secret's name is not valid", {
      remedy: "Use up to 200 letters, digits, dots, dashes, underscores and slashes.",
    });
  }
  if (value.length > MAX_SECRET_BYTES) throw new MesarchError("invalid", `a secret may have at most ${MAX_SECRET_BYTES / 1024} KiB`);
  const old = state.secrets.get(principal)?.get(name);
  const growth = new Usage();
  growth.add(principal, { objects: old === undefined ? 1 : 0, bytes: value.length - (old?.length ?? 0) });
  state.usage.check(growth, state.settings);
  const prepared = state.features.map((feature) => feature.prepareSecret?.(state, { principal, name, value }));
  forget(state, principal, name);
  rememberSecret(state, principal, name, new Uint8Array(value));
  for (const finish of prepared) finish?.();
  state.put(principal, key, value, { secret: true });
  for (const feature of state.features) feature.secretChanged?.(state, key);
  const isChanged = old === undefined || Buffer.compare(old, value) !== 0;
  if (isChanged) recordSecretChange(state, principal, name, value);
  return isChanged;
}

export function removeSecret(state: State, principal: string, source: string): void {
  const name = secretName(source);
  const prepared = state.features.map((feature) => feature.prepareSecret?.(state, { principal, name, value: undefined }));
  if (!forget(state, principal, name)) throw new MesarchError("not_found", `there is no secret named ${JSON.stringify(source.slice(0, 200))}`);
  for (const finish of prepared) finish?.();
  state.delete(keys.secret(principal, name));
  deleteSecretHistory(state, principal, name);
  for (const feature of state.features) feature.secretChanged?.(state, keys.secret(principal, name));
}

export function rememberSecret(state: State, principal: string, name: string, value: Uint8Array): void {
  state.secrets.set(principal, (state.secrets.get(principal) ?? new Map<string, Uint8Array>()).set(name, value));
  state.usage.add(principal, { objects: 1, bytes: value.length });
}

function forget(state: State, principal: string, name: string): boolean {
  const owned = state.secrets.get(principal);
  const value = owned?.get(name);
  if (owned === undefined || value === undefined) return false;
  owned.delete(name);
  if (owned.size === 0) state.secrets.delete(principal);
  state.usage.add(principal, { objects: -1, bytes: -value.length });
  return true;
}
