/** How well the volumes of services are protected by copies and backups. services/protection.ts decides, and everything else displays it. */

export const PROTECTION_WARNINGS = ["copy_missing", "copy_old", "copy_unreachable", "backup_failed", "backup_old", "diverged"] as const;

export interface ProtectionWarning {
  readonly code: (typeof PROTECTION_WARNINGS)[number];
  /** One line for people, with a remedy. */
  readonly message: string;
}

export interface LastSave {
  readonly state: "current" | "old" | "missing";
  /** When its data was read, in milliseconds since 1970. */
  readonly takenAt: number | undefined;
}

/** The volumes of one instance. A copy or a backup that the definition does not ask for is undefined. */
export interface VolumeProtection {
  readonly service: string;
  readonly index: number;
  readonly host: string;
  readonly copy?: (LastSave & { readonly host: string | undefined }) | undefined;
  readonly backup?: LastSave | undefined;
  readonly warnings: readonly ProtectionWarning[];
  /** For people: how full each of them is. Absent until they are measured, and in releases up to 0.4.0. */
  readonly usage?: string | undefined;
}

/** All counts are of instances with volumes. */
export interface ProtectionReport {
  readonly total: number;
  readonly withoutCopy: number;
  /** Those with a copy, a backup, a warning or a measured usage. The first of them are listed. */
  readonly watched: number;
  readonly withWarnings: number;
  /** Those with warnings come first. */
  readonly listed: readonly VolumeProtection[];
  /** The first services for which a copy is recommended. */
  readonly recommended: readonly string[];
}
