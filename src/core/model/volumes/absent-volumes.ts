/** How a task gets an unreadable path in the place of a volume that it cannot have. */

/** A directory of the sandbox. A mount of an empty directory below it cannot be read. Agents up to release 0.7.0 show it as it is. */
export const ABSENT_VOLUMES = ".absent-volumes";

/** An unreadable entry in a directory that has to stay usable itself. It makes a program fail that reads the whole directory. */
export const ABSENT_ENTRY = "volume-is-absent";

/**
 * Covers the directory that follows it. Root can read a directory of any mode, but not the one that `/proc` has for a process that has
 * ended, which here is `mount` itself. Every access then fails with ESRCH.
 */
export const MOUNT_UNREADABLE = "mount --bind /proc/self";
