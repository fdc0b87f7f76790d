/** Warns about connections that a change needs, but that an isolated network would refuse. */
import { MAX_PEERS } from "../../../../core/model/network/network-policy.ts";
import type { Owner } from "../../../../sdk/index.ts";
import type { Steps } from "../../../common/steps.ts";
import { inTurns } from "../../../common/turns.ts";
import { parentOf } from "../../definitions/ids.ts";
import { hasOwnAddress } from "../../definitions/isolation.ts";
import { memberOf, type ServiceMember } from "./machine/members.ts";
import { currentVersion, type State } from "../../machine/state.ts";
import { backupClientOf, foreignDependenciesOf, idOfShortName, namesIn, textsOfApp } from "./mentions.ts";
import { admits, identityOfMember, type NetworkMember, networkPolicies } from "./policies.ts";
import { policyFeedOf } from "./policy-feed.ts";
import type { ServiceChange } from "../../views.ts";
import type { ApiContext } from "../../api/access.ts";
import { addedIsolationFields } from "../../api/unenforced-fields.ts";

export interface IsolationContext extends ApiContext {
  /** Asks the masters whether the cluster network is isolated. It never rejects. */
  readonly isIsolated?: () => Promise<boolean>;
}

const MAX_WARNINGS = 20;

/** The services as they are after the changes, also for a dry run. */
interface Members {
  readonly changed: ReadonlyMap<string, ServiceMember | undefined>;
  readonly get: (id: string) => NetworkMember | undefined;
}

/** `creator` owns the new services. */
export async function isolationWarnings(context: IsolationContext, changes: readonly ServiceChange[], creator: Owner): Promise<string[]> {
  if (context.isIsolated === undefined) return [];
  const { read } = context.services.machine;
  const changed = new Map(changes.map(({ id, after, owner = creator }) => [id, after && read((state) => memberOf(state, after, owner))]));
  const members: Members = {
    changed,
    get: (id) => (changed.has(id) ? changed.get(id) : read((state) => storedMember(state, id))),
  };
  const domains = [read(({ settings }) => settings.dnsDomain) ?? [], "marathon.mesos"].flat();
  const selecting = [...changed.values()].flatMap((member) => ((member?.app.networkGroups ?? member?.app.allowFrom) ? [member!] : []));
  const refusals = await inTurns(refusalWarnings(members, domains));
  const pending = changes.flatMap(pendingWarnings);
  if (selecting.length + refusals.length + pending.length === 0) return [];
  if (!(await context.isIsolated())) return pending.slice(0, MAX_WARNINGS);
  return [...(await excessWarnings(context, members, selecting)), ...refusals].slice(0, MAX_WARNINGS);
}

/** For `--before-isolation`, and for a cluster on loopback. Elsewhere these fields are refused. */
function pendingWarnings({ id, before, after }: ServiceChange): string[] {
  const added = after === undefined ? [] : addedIsolationFields(before, after);
  return added.map((name) => `${id}: ${name} has no effect until the cluster network is isolated. An admin can run: mesarch network isolate.`);
}

function storedMember(state: State, id: string): NetworkMember | undefined {
  const service = state.services.get(id);
  return service && memberOf(state, currentVersion(service).app, service.record.owner);
}

async function excessWarnings({ services }: IsolationContext, { changed }: Members, selecting: readonly NetworkMember[]): Promise<string[]> {
  if (selecting.length === 0) return [];
  const policies = await policyFeedOf(services.machine).current();
  const incomplete = await inTurns(policies.findIncomplete(changed, selecting));
  const problem = `its clients have more than ${MAX_PEERS} combinations of network groups, so some of them cannot connect`;
  return incomplete.map(({ app }) => `${app.id}: ${problem}. Use fewer groups, or allowFrom: ["*"].`);
}

function* refusalWarnings({ changed, get }: Members, domains: readonly string[]): Steps<string[]> {
  const warnings = new Map<string, string>();
  const judge = (client: NetworkMember, subject: string, verb: string, server: NetworkMember | undefined): void => {
    if (server === undefined || warnings.size >= MAX_WARNINGS) return;
    const key = `${subject} ${server.app.id}`;
    if (!warnings.has(key) && !isAdmitted(client, server)) warnings.set(key, describeRefusal(client, `${subject} ${verb}`, server));
  };
  const named = (client: NetworkMember, name: string): NetworkMember | undefined => {
    const domain = domains.find((each) => name.endsWith(`.${each}`));
    if (domain !== undefined) return serverNamed(name.slice(0, -domain.length - 1), get);
    const server = get(idOfShortName(name, parentOf(client.app.id)));
    // Short names resolve only within a tenant.
    return server?.tenant === client.tenant ? server : undefined;
  };
  for (const client of changed.values().filter((member) => member !== undefined)) {
    const { id } = client.app;
    // A name without a dot is often only a word, and a project separates its own services on purpose.
    for (const name of namesIn(textsOfApp(client.app))) {
      if (!name.includes(".")) continue;
      judge(client, id, "names", named(client, name));
      yield;
    }
    for (const other of foreignDependenciesOf(client.app)) judge(client, id, "depends on", get(other));
    const backup = backupClientOf(client.app);
    if (backup !== undefined) judge({ ...client, app: backup.app }, `the backup of ${id}`, "goes to", named(client, backup.host.toLowerCase()));
    yield;
  }
  return [...warnings.values()];
}

/** The name may begin with an index or a port. */
function serverNamed(name: string, get: Members["get"]): NetworkMember | undefined {
  const segments = name.split(".").reverse();
  const ids = segments.map((_, position) => `/${segments.slice(0, position + 1).join("/")}`);
  return ids.map(get).find((member) => member !== undefined);
}

function isAdmitted(client: NetworkMember, server: NetworkMember): boolean {
  return !hasOwnAddress(server.app) || admits(networkPolicies([client, server]).get(server.app.id)!, identityOfMember(client));
}

function describeRefusal(client: NetworkMember, relation: string, server: NetworkMember): string {
  const { owner, groups } = identityOfMember(client);
  const entry = { ...((owner !== server.owner || groups.length === 0) && { owner }), group: groups[0] };
  const remedy = `Add ${JSON.stringify(entry)} to allowFrom of ${server.app.id}.`;
  return `${relation} ${server.app.id}, which refuses its connections because the network is isolated. ${remedy}`;
}
