/** Bounds on definitions. They keep each stored record, each task and the work of each step small. */
export const limits = {
  /** A task's id has the service's id and about 40 more characters, and must be a file name. */
  idLength: 200,
  idDepth: 10,
  /** One normalized definition as JSON. DC/OS packages have labels of several KiB. */
  definitionBytes: 64 * 1024,
  appsPerDocument: 1_000,
  /** For one service. Whenever one instance changes, all instances of its service are compared with the definition. */
  instances: 2_000,
  /** For one service with `everyHost`, whose comparison is cheaper. */
  hosts: 5_000,
  /** Applies to each of `env`, `labels`, `args` and the Docker parameters. */
  entries: 512,
  ports: 128,
  routes: 32,
  volumes: 32,
  files: 64,
  aliases: 16,
  allowedClients: 32,
  secrets: 64,
  artifacts: 64,
  dependencies: 64,
  /** The services that share the volumes of one holder. Its placement compares each offer with all of them. */
  guests: 100,
  /** A year. */
  seconds: 365 * 86_400,
} as const;
