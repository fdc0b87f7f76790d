/** The settings that state what the ingress relies on, where a release of HAProxy has changed the default. */

/**
 * For the global section. HAProxy 3.5 confines a worker to an empty directory, from which it reaches no Unix socket. `set-dumpable` is the
 * only way out that works for every user: `chroot /` leaves the working directory, and `chroot .` needs root or a user namespace.
 */
export const NO_CHROOT = `.if version_atleast(3.5)
  set-dumpable
.endif`;

/** For the shell that starts HAProxy. `set-dumpable` also allows core files, and this keeps the private keys in its memory out of them. */
export const NO_MEMORY_IN_CORE_FILES = "{ echo 0 >/proc/$$/coredump_filter; } 2>/dev/null";

/**
 * HAProxy 3.5 applies the profile `untrusted` to clients with public addresses, and `trusted` to other clients and to instances. By default,
 * the first deletes headers with an underscore, and refuses some valid requests. Here it refuses only what HTTP forbids a client to send.
 */
export const HARDENING_SECTIONS = `.if version_atleast(3.5)
http-hardening trusted
  all off

http-hardening untrusted
  all off
  reject-header-trailer-folding on
  reject-ctl-in-header-trailer on
  reject-content-length-with-te on
.endif`;
