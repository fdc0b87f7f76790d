/** The default reservations of a Compose service. Small reservations let a whole project fit on a small host. */
export const COMPOSE_RESERVATIONS = { cpus: 0.1, mem: 256 } as const;
