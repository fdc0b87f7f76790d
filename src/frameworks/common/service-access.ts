/** The request with which cron gets a job's secrets and short names from the services framework. */

export const SERVICE_ACCESS_PATH = "/mesarch/v1/job-access";
/** `mesarch run` posts `group` and `networkGroups` here for its own user, and gets a `ServiceAccess` without secrets. */
export const NETWORK_ACCESS_PATH = "/mesarch/v1/network-access";
/** A request for secrets must have this header. Browsers do not let a page set one that begins with `Sec-`. */
export const CLIENT_HEADER = "sec-mesarch-client";
export const MAX_JOB_SECRETS = 64;
/** An endpoint of cron. It lists the names of the jobs of `owner` that use `secret`. */
export const SECRET_USERS_PATH = "/mesarch/v1/secret-users";

export interface AccessRequest {
  /** The principal that owns the job. */
  readonly owner: string;
  readonly secrets: readonly string[];
  /** The group whose short names the job resolves. */
  readonly group?: string | undefined;
  /** Default: the network groups of the services in `group`. */
  readonly networkGroups?: readonly string[] | undefined;
}

export interface ServiceAccess {
  /** In base64, by the names in the request. */
  readonly secrets: Readonly<Record<string, string>>;
  readonly searchDomain?: string | undefined;
  /** A service of the group has `stableAddresses`, so the job's container gets them too. */
  readonly hasStableAddresses?: boolean | undefined;
  /** The services in these groups admit the task from now on. Absent in the responses of releases up to 0.3.0. */
  readonly networkGroups?: readonly string[] | undefined;
  /** Names the groups of the project that did not fit into `networkGroups`. */
  readonly groupsWarning?: string | undefined;
  /** Why no short name resolves at the moment. */
  readonly warning?: string | undefined;
}

/** Cron posts `{ images: JobImage[] }` here, with all its jobs that run an uploaded image. */
export const JOB_IMAGES_PATH = "/mesarch/v1/job-images";

export interface JobImage {
  readonly job: string;
  readonly owner: string;
  readonly reference: string;
}
