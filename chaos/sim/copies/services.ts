/** The services of plans with copies. Intervals and leases are scaled down, so that a run has many rounds and recoveries. */
import type { SimService } from "../built-in/service-definitions.ts";

export const EVERY_SECONDS = 3;

const MANUAL = { copies: 1, everySeconds: EVERY_SECONDS };
export const AUTOMATIC: object = { ...MANUAL, onHostLoss: "recover", leaseSeconds: 12 };

export const COPY_SERVICES: readonly SimService[] = [
  { id: "/db", instances: 2, fields: { durability: MANUAL, portDefinitions: [{ port: 0 }], routes: [{ publicPort: 5432 }] }, hasVolume: true },
  {
    id: "/leased",
    instances: 1,
    fields: { durability: AUTOMATIC },
    fieldsOf: (_release, size) => ({ container: { volumes: ["data", "log"].map((containerPath) => ({ containerPath, persistent: { size } })) } }),
    hasVolume: true,
  },
  // Its first release, the third of the run, has a plain volume.
  {
    id: "/converted",
    instances: 1,
    fields: {},
    fieldsOf: (release) => ({ durability: [MANUAL, AUTOMATIC, MANUAL, undefined][release % 4] }),
    hasVolume: true,
  },
];

const SHARED = { docker: { image: "app" }, volumes: [{ containerPath: "/files", sharedPath: "data/files" }] };

/** They follow the others, because their holders must be defined first. */
export const GUEST_SERVICES: readonly SimService[] = [
  { id: "/guests", instances: 2, fields: { volumesFrom: "/leased", container: SHARED } },
  {
    id: "/stop-first",
    instances: 1,
    fields: { volumesFrom: "/converted", container: SHARED, upgradeStrategy: { maximumOverCapacity: 0 } },
    capacity: { minReady: 0, maxTotal: 1 },
  },
];
