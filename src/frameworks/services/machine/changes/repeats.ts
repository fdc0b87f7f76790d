/**
 * Recognizes a request that a client sends again because the response was lost. It changes nothing twice, and reports what the request
 * did the first time. A service's deployment has the id of its request. A removed service may be gone, so a receipt lists those.
 */
import { mapInSteps, type Steps } from "../../../common/steps.ts";
import { differences } from "../../definitions/difference.ts";
import type { ChangeOptions, ServiceChange } from "../../views.ts";
import { parseRecord } from "../records.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import type { Edit } from "./proposal.ts";

/** The latest request of one author that has removed services. */
interface Receipt {
  readonly author: string;
  readonly requestId: string;
  readonly at: number;
  readonly removed: readonly string[];
}

class Receipts {
  readonly byAuthor = new Map<string, Receipt>();
}

/** A client repeats a request for minutes. An older receipt is deleted at the next takeover. */
const RECEIPT_LIFETIME_MS = 86_400_000;
/** So many of the longest ids fit into one value of the store. */
const MAX_RECEIPT_IDS = 1_000;

/** A service that this request has changed already stays as it is, even if its rollout has failed or was rolled back since. */
export function unlessRepeated(state: State, edit: Edit, { requestId }: ChangeOptions): Edit {
  const service = changedBy(state, edit.id, requestId);
  // An automatic rollback continues the request whose rollout has failed.
  if (service === undefined || edit.rolledBack !== undefined) return edit;
  return { id: edit.id, app: isRemoving(service) ? undefined : currentVersion(service).app };
}

/** Returns the services that an earlier copy of the request has removed. */
export function removedEarlier(state: State, { caller, author = "", requestId }: ChangeOptions): readonly string[] {
  const receipt = state.of(Receipts).byAuthor.get(caller?.principal ?? author);
  return receipt !== undefined && receipt.requestId === requestId ? receipt.removed : [];
}

/** Adds the effects of an earlier copy of the request to its changes. Call it before they are committed. */
export function* withEarlierEffects(state: State, changes: readonly ServiceChange[], options: ChangeOptions): Steps<ServiceChange[]> {
  const listed = new Set(changes.map(({ id }) => id));
  const gone = removedEarlier(state, options).filter((id) => !listed.has(id));
  return [
    ...(yield* mapInSteps(changes, (change) => {
      const service = change.action === "none" ? changedBy(state, change.id, options.requestId) : undefined;
      return service === undefined ? change : { ...change, ...effectOn(service) };
    })),
    ...gone.map((id): ServiceChange => ({ id, action: "stop", owner: undefined, before: undefined, after: undefined, differences: [] })),
  ];
}

export function storeReceipt(state: State, changes: readonly ServiceChange[], { caller, author: name = "", requestId }: ChangeOptions): void {
  // The receipt counts against the limits of a principal, which a person does not have.
  const author = caller?.principal ?? name;
  const removed = changes.flatMap(({ id, action }) => (action === "stop" ? [id] : [])).slice(0, MAX_RECEIPT_IDS);
  if (requestId === undefined || removed.length === 0) return;
  const receipt = { author, requestId, at: state.now, removed };
  state.of(Receipts).byAuthor.set(author, receipt);
  state.put(author, `receipt/${encodeURIComponent(author)}`, receipt);
}

/** Returns its author, or undefined if it has expired. */
export function loadReceipt(state: State, value: Uint8Array): string | undefined {
  const receipt = parseRecord<Receipt>(value);
  if (state.now - receipt.at > RECEIPT_LIFETIME_MS) return undefined;
  state.of(Receipts).byAuthor.set(receipt.author, receipt);
  return receipt.author;
}

/** Returns the service if this request has changed it already. */
export function changedBy(state: State, id: string, requestId: string | undefined): Service | undefined {
  const service = state.services.get(id);
  return requestId !== undefined && service?.record.deployment?.requestId === requestId ? service : undefined;
}

/** After an automatic rollback, the service's previous version is the one that the request has defined. */
function effectOn(service: Service): Partial<ServiceChange> {
  const { action, previousVersion, rolledBack } = service.record.deployment!;
  if (action === "stop" || action === "start") return { action };
  const current = currentVersion(service).app;
  const previous = service.versions.get(previousVersion ?? "")?.app ?? current;
  const [before, after] = rolledBack === undefined ? [previous, current] : [current, previous];
  const isUpdate = action === "scale" && before.instances === after.instances;
  return { action: isUpdate ? "update" : action, before, after, differences: differences(before, after) };
}
