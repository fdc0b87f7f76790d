import {
  EtcdLeaseInvalidError,
  EtcdPermissionDeniedError,
  EtcdAuthenticationFailedError,
  GRPCAlreadyExistsError,
  GRPCInvalidArgumentError,
  GRPCNotFoundError,
  GRPCOutOfRangeError,
  GRPCResourceExhastedError,
  GRPCUnauthenticatedError,
} from "etcd3";
import { MesarchError } from "../../util/base/errors.ts";
import { LeaseLost, StoreCompacted, StoreError, StoreFull, StoreRefused, StoreUnavailable } from "../../core/interfaces/store-errors.ts";

/** Refusals that repeating cannot change. FAILED_PRECONDITION is none: since 3.6 a single member says so of itself. */
const REFUSALS = [
  GRPCOutOfRangeError,
  GRPCAlreadyExistsError,
  GRPCNotFoundError,
  GRPCUnauthenticatedError,
  EtcdPermissionDeniedError,
  EtcdAuthenticationFailedError,
];

/** Said before the request leaves this process, or by a member that did not propose it: no copy can land. */
const NOT_SENT = /No connection established|etcdserver: no leader|not supported for learner|etcdserver: not capable|Channel has been shut down|Channel closed/;

/** Said of a request that was under way while etcd's users or roles changed. It was not carried out, and the next copy is. */
const STALE_AUTH = "revision of auth store is old";

/** Of a lease that was to be granted. */
export const LEASE_EXISTS = "lease already exists";

/**
 * The transaction is settled, but what became of it was not seen: the next copy tells. It is no copy that may still land,
 * or a leader would be mute for as long as the store is full (3.5).
 */
export class Unseen extends Error {}

/** Whatever a call to etcd failed with, as what it means to us. Anything unknown counts as "no definite answer". */
export function storeError(operation: string, endpoint: string, cause: unknown): StoreError {
  if (cause instanceof StoreError) return cause;
  const reason = cause instanceof Error ? cause.message : String(cause);
  const options = { cause };
  if (cause instanceof EtcdLeaseInvalidError) return new LeaseLost(operation, endpoint, reason, options);
  if (reason.includes("required revision has been compacted")) return new StoreCompacted(operation, endpoint, reason, options);
  // A member that lags does not know the revision yet; another one does.
  if (reason.includes("required revision is a future revision") || reason.includes(STALE_AUTH)) return new StoreUnavailable(operation, endpoint, reason, false, options);
  if (isFull(cause)) return new StoreFull(operation, endpoint, reason, options);
  if (cause instanceof GRPCResourceExhastedError && reason.includes("larger than max")) return new StoreRefused(operation, endpoint, reason, true, options);
  if (cause instanceof GRPCInvalidArgumentError) return new StoreRefused(operation, endpoint, reason, true, options);
  if (reason.includes(LEASE_EXISTS)) return new StoreRefused(operation, endpoint, reason, false, options);
  if (REFUSALS.some((kind) => cause instanceof kind)) return new StoreRefused(operation, endpoint, reason, false, options);
  return new StoreUnavailable(operation, endpoint, reason, !(cause instanceof Unseen) && !NOT_SENT.test(reason), options);
}

/** etcd's access control has refused the call. Before 3.6, administrative calls have no status code for that. */
export function isDenied(cause: unknown): boolean {
  return cause instanceof Error && /(etcdserver|auth): (permission denied|user (name )?not found|user name is empty)/.test(cause.message);
}

export function keysDenied(prefix: string): MesarchError {
  return new MesarchError("refused", `etcd gives this user no permission for the keys below ${prefix}`, {
    remedy: `Check --etcd-prefix and --etcd-cert, or have etcd's operator run etcdctl role grant-permission ROLE readwrite --prefix ${prefix}`,
  });
}

/** etcd says that its quota is reached. Of a transaction that says nothing yet: see `putting`. */
export function isFull(cause: unknown): boolean {
  return cause instanceof GRPCResourceExhastedError && cause.message.includes("database space exceeded");
}
