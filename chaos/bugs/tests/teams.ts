/** Known mistakes that the tests of the rights of teams must find (6.11). */
import type { TestBug } from "../known-bug.ts";

const IN_SERVICES = { testFile: "test/frameworks/services/api/teams.test.ts" };

export const teamBugs: readonly TestBug[] = [
  {
    ...IN_SERVICES,
    name: "a scaling gives a service the rights of the member who scales it",
    file: "src/frameworks/services/machine/changes/owners.ts",
    find: "redefines || edit.resumes === true ?",
    replace: "true ?",
    title: "keeps its rights when its author leaves",
  },
  {
    ...IN_SERVICES,
    name: "a transfer forgets the owner that a volume's reservation names",
    file: "src/frameworks/services/machine/commands/transfer.ts",
    find: "reservedFor: labelledOwnerOf(volume)",
    replace: "reservedFor: undefined",
    title: "a transferred project keeps its volumes",
  },
  {
    name: "a restore of etcd ignores the volumes that a service got after a transfer",
    file: "src/frameworks/services/machine/volumes/inventory/unrecorded-volumes.ts",
    find: " || hasVolumesInBackup(state, serviceId)",
    replace: "",
    testFile: "test/frameworks/services/machine/volumes/inventory/transferred-volumes.test.ts",
    title: "after a forgotten transfer",
  },
];
