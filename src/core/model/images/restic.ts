/** The requirements of the backup script for its image. The services framework has the script, and an agent can assemble the image. */

/** A task label with any value. If the agent's host has restic, an image of that replaces the task's own. Releases up to 0.4.0 ignore it. */
export const HOST_RESTIC_LABEL = "mesarch.host_restic";

/** Matches the output of `restic version` from 0.17.1 on, which has the exit statuses that the script needs. It is also a pattern for `grep -E`. */
export const RESTIC_VERSION = String.raw`^restic (0\.17\.[1-9]|0\.1[89]|0\.[2-9][0-9]|[1-9])`;

/** The script may use no other programs. BusyBox has them all, and so has every installation of Debian. */
export const RESTIC_HELPERS = ["sh", "awk", "cat", "date", "grep", "ls", "mktemp", "rm", "sed", "sleep", "sort", "sync", "tail", "timeout"] as const;
