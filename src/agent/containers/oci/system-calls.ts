/** Filters the system calls of a container. */
import { release } from "node:os";
import type { Isolator } from "./configuration.ts";
import { DEFAULT_SECCOMP_PROFILE } from "./default-seccomp-profile.ts";
import { resolveProfile } from "./seccomp-profile.ts";

export const systemCalls: Isolator = ({ linux, process: { capabilities } }, { container, seccompProfile = DEFAULT_SECCOMP_PROFILE }) => {
  // As in Docker, a privileged container is filtered only by a profile that it names itself.
  if (container.filtersCalls === false || (container.isPrivileged === true && container.seccompProfile === undefined)) return;
  linux.seccomp = resolveProfile(seccompProfile, { capabilities: new Set(capabilities.bounding), architecture: process.arch, kernel: release() });
};
