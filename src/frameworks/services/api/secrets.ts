/** Lists, stores and removes an owner's secrets. With `details=true`, the responses have `SecretView`s. Releases up to 0.3.0 ignore that parameter. */
import type { ApiRequest, ApiResponse, User } from "../../../sdk/index.ts";
import { json, jsonList } from "../../common/routes.ts";
import { inTurns } from "../../common/turns.ts";
import { resolveId } from "../definitions/ids.ts";
import { findOutdatedServices, secretChangedAt } from "../machine/secrets/secret-history.ts";
import { secretName } from "../machine/records.ts";
import { type ApiContext, targetOf, visibleServices } from "./access.ts";
import { flag } from "./requests.ts";

export interface SecretView {
  readonly name: string;
  /** In ISO 8601. Null if an earlier release stored the value. */
  readonly changedAt: string | null;
  /** The services that run an instance with an earlier value, as far as the caller may view them. Null if `changedAt` is. */
  readonly outdatedServices: readonly string[] | null;
}

export interface StoredSecret extends SecretView {
  /** False if it had this value already. */
  readonly isChanged: boolean;
}

export async function listSecrets(context: ApiContext, request: ApiRequest, owner: string, names: readonly string[]): Promise<ApiResponse> {
  return flag(request, "details") ? jsonList(await viewsOf(context, request.user, owner, names)) : json(names);
}

export async function storeSecret(context: ApiContext, request: ApiRequest, owner: string, name: string): Promise<ApiResponse> {
  const wantsDetails = flag(request, "details");
  const isChanged = await context.services.putSecret(owner, name, request.body, {
    allowsEmpty: flag(request, "allowEmpty"),
    allowsBareCertificate: flag(request, "allowBareCertificate"),
    isRelease: flag(request, "release"),
    dryRun: flag(request, "dryRun"),
  });
  if (!wantsDetails) return { status: 204 };
  const [view] = await viewsOf(context, request.user, owner, [secretName(name)]);
  return json({ ...view!, isChanged } satisfies StoredSecret);
}

/** An admin who applies the file of another owner's project names its services, which read their owner's secrets. */
export async function storeForOwners(context: ApiContext, request: ApiRequest, name: string): Promise<void> {
  const { user, query } = request;
  const definitions = query.getAll("service").flatMap((id) => context.services.queries.definition(resolveId(id)) ?? []);
  const mayChange = await user.may("change", definitions.map(targetOf));
  const owners = new Set(definitions.filter((_, i) => mayChange[i]).map(({ owner }) => owner.principal));
  for (const owner of owners.difference(new Set([user.principal]))) await storeSecret(context, request, owner, name);
}

export async function removeSecret({ services, jobsUsingSecret }: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  const { principal } = request.user;
  const force = flag(request, "force");
  const exists = services.queries.secretNames(principal).includes(secretName(name));
  const jobs = force || !exists ? [] : await jobsUsingSecret?.(principal, secretName(name));
  await services.removeSecret(principal, name, { force, jobs });
  return { status: 204 };
}

async function viewsOf(context: ApiContext, user: User, owner: string, names: readonly string[]): Promise<SecretView[]> {
  const { read } = context.services.machine;
  const outdated = await inTurns(read((state) => findOutdatedServices(state, owner, names)));
  const ids = new Set(names.flatMap((name) => [...(outdated.get(name) ?? [])]));
  const visible = new Set((await visibleServices(context, user, [...ids])).map(({ id }) => id));
  return names.map((name) => {
    const changedAt = read((state) => secretChangedAt(state, owner, name));
    if (changedAt === undefined) return { name, changedAt: null, outdatedServices: null };
    const outdatedServices = [...(outdated.get(name) ?? [])].filter((id) => visible.has(id)).sort();
    return { name, changedAt: new Date(changedAt).toISOString(), outdatedServices };
  });
}
