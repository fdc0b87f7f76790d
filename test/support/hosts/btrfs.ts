/** Importing this module puts btrfs-progs on the PATH of the test and of the agents that it starts. */
import { findObstacle } from "../../../src/agent/volumes/btrfs.ts";
import { missingProgram } from "./host-programs.ts";
import { missingUnless, Root } from "../prerequisites.ts";

/** For `test.skipIf`: what an agent needs to keep snapshots of volumes. */
export const Btrfs = {
  missing: Root.missing ?? missingProgram("btrfs", "mkfs.btrfs") ?? missingUnless((await findObstacle()) === undefined, "loop devices and Btrfs"),
};
