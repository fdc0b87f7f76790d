/**
 * The table of notices: the conditions of instances that their counts do not show. They appear only with their service, and change no
 * exit code by themselves. One that makes a service unhealthy reaches the list of problems as the reason for its health.
 */
export interface NoticeTraits {
  /** `info` is no fault. */
  readonly severity: "warning" | "info";
  /** Markdown for docs/reference/conditions.md. */
  readonly meaning: string;
}

const warning = (meaning: string): NoticeTraits => ({ severity: "warning", meaning });
const info = (meaning: string): NoticeTraits => ({ severity: "info", meaning });

export const NOTICES = {
  min_ready: info("The rollout waits for `minReadySeconds`"),
  not_listening: warning("The rollout waits for the new version to listen on its ports"),
  cancelled: warning("An earlier version still runs, because the rollout was cancelled"),
  check_failing: warning("A health or readiness check fails"),
  restart_delayed: warning("Health checks fail, but the restart waits for those restarted before"),
  dependency_unhealthy: warning("A dependency is unhealthy or suspended"),
  no_primary: warning("No instance passes the primary check"),
  wrong_port: warning("The program listens on another port than its definition has"),
  port_closed: warning("The agent has not seen the program listen on its port yet"),
  ports_open: warning("Every source reaches one of the instance's ports"),
  loopback: warning("The program listens only on loopback"),
  loopback_holds_rollout: warning("The rollout has paused, because the new version listens only on loopback"),
  host_silent: warning("The host of an instance is silent, or its disk has failed"),
  listed_while_silent: warning("An instance on a silent host stays in discovery, because no other is ready"),
  listed_while_failing: warning("An instance that fails its check stays in discovery, because no other is ready"),
  listed_despite_disk: warning("An instance on a failed disk stays in discovery, because no check fails"),
  surplus: warning("A lost host has returned, and its extra instance will stop"),
  one_host: warning("All instances run on one host"),
  every_host: warning("Some hosts get no instance of a service with `everyHost`"),
  constraint_unmet: warning("An instance violates a constraint, because it stays with its volume"),
  host_path: info("An instance has data in a host path"),
  host_path_left: warning("An instance has changed its host in the last week, and has left a host path behind"),
  volume_too_small: warning("A volume could not grow"),
  volume_lost: warning("An instance has a new volume in place of a lost one, and gets no clients until you accept that"),
  volume_found: warning("An instance runs without its earlier volume, which has been found again"),
  volume_importing: warning("An instance is stopped for an import"),
  volume_kept: warning("A further volume or copy of an instance is kept"),
  volume_unrecorded: warning("A host has a volume of the service that the restored records lack"),
  volume_unusable: warning("An instance cannot start on its volumes, and they have no snapshot"),
  image_at_risk: warning("The uploaded image lacks a copy, or is lost"),
  image_waiting: warning("An instance waits for its image"),
  image_volume: warning("The data in a volume of the image is deleted when the instance is replaced"),
  image_volume_kept: info("A volume of the image is kept in a persistent volume"),
  edits_left_out: warning("The files in a writable directory are not those of this version"),
  orphans: warning("Instances that the restored backup of etcd lacks still serve"),
  orphan_lookup: warning("An instance waits until one that the restored backup lacks has been identified"),
  autoscale_limited: warning("The load needs more instances than the service can get"),
  autoscale_no_data: warning("Autoscaling is held by missing measurements"),
} as const;

export type NoticeCode = keyof typeof NOTICES;

/** A code of a later release counts as a warning. */
export function isWarning({ code }: { readonly code: string }): boolean {
  return !Object.hasOwn(NOTICES, code) || NOTICES[code as NoticeCode].severity === "warning";
}
