/** What a Compose service reserves unless its file says otherwise. Small reservations let a whole project fit on a small host. */
export const COMPOSE_RESERVATIONS = { cpus: 0.1, mem: 256 } as const;
