/** The work that upgrade.interop.ts keeps running, written as the manual of 0.9.0 describes, and the requests that it gets. */
import { stringify } from "yaml";
import type * as Client from "../support/clusters/app-cluster/client.ts";
import type { AppCluster } from "../support/clusters/app-cluster/cluster.ts";
import { fileLayer, programLayer } from "../support/clusters/app-cluster/layers.ts";
import { postgresPrograms, pushPostgres } from "../support/clusters/app-cluster/postgres-image.ts";
import type { Remote } from "../support/hosts/remote-module.ts";

/** The service on the host's network listens here, without having requested the port. */
export const EDGE_PORT = 8_000;
export const JOB_PERIOD_MS = 10_000;

const REQUEST_INTERVAL_MS = 500;
const SMALL = { cpus: 0.1, mem: 256 };
const SCHEDULE = { schedule: `*/${JOB_PERIOD_MS / 1_000} * * * * *`, catchUp: "all", overlap: "allow", retries: 0 };
const CHECK = { protocol: "TCP", intervalSeconds: 10, timeoutSeconds: 9 };
const PASSWORD = "swordfish";
const ENV = ["PATH=/usr/bin:/bin", "PGHOST=db.shop.services.mesarch", "PGUSER=shop", `PGPASSWORD=${PASSWORD}`];

/** Responds to a POST with the id of a new order, and to a GET with the number of orders. It exits if its one session of psql ends. */
const SERVER = `
  const psql = require("child_process").spawn("psql", ["-qAt", "-v", "ON_ERROR_STOP=1"], { stdio: ["pipe", "pipe", "inherit"] });
  const waiting = [];
  psql.on("exit", () => process.exit(1));
  require("readline").createInterface(psql.stdout).on("line", (line) => waiting.shift().end(line));
  require("http").createServer(({ method }, response) => {
    waiting.push(response);
    psql.stdin.write(method === "POST" ? "insert into orders default values returning id;\\n" : "select count(*) from orders;\\n");
  }).listen(process.argv[2]);`;
/** A layer with Node would take long to pack and to unpack, so containers mount the host's. */
const NODE = "/run/bin/node";
const server = (port: number): string[] => [NODE, "/server.cjs", String(port)];

export const FILES = {
  "shop/compose.yaml": {
    name: "shop",
    secrets: { password: { file: "password" } },
    services: {
      db: {
        image: "postgres",
        environment: { POSTGRES_USER: "shop", POSTGRES_PASSWORD_FILE: "/run/secrets/password" },
        secrets: ["password"],
        healthcheck: { test: "pg_isready -h 127.0.0.1", interval: "10s", timeout: "1m", start_period: "3m" },
        volumes: ["/var/shop-db:/var/lib/postgresql/data"],
      },
      web: {
        image: "web",
        command: server(80),
        volumes: [`${NODE}:${NODE}:ro`],
        depends_on: { db: { condition: "service_healthy" } },
        deploy: { replicas: 2 },
        "x-mesarch": { routes: [{ host: "shop.example", port: 80 }], rebalance: false },
      },
    },
  },
  "edge.yaml": {
    ...SMALL,
    id: "shop/edge",
    container: { docker: { image: "web" }, volumes: [{ containerPath: NODE, hostPath: NODE, mode: "RO" }] },
    args: server(EDGE_PORT),
    portDefinitions: [],
    constraints: [["hostname", "IS", "h2"]],
  },
  "archive.yaml": {
    ...SMALL,
    id: "archive",
    cmd: "echo started >> data/starts; exec sleep 86400",
    container: { volumes: [{ containerPath: "data", persistent: { size: 16 } }] },
  },
  "tick.yaml": {
    ...SMALL,
    ...SCHEDULE,
    name: "tick",
    serviceGroup: "shop",
    container: { image: "web", networkName: "cluster" },
    command: 'psql -c "insert into ticks values ($CHRONOS_JOB_RUN_TIME)"',
  },
  "ads/site.yaml": {
    ...SMALL,
    id: "ads/site",
    instances: 2,
    rebalance: false,
    container: { docker: { image: "web" } },
    args: ["httpd", "-f", "-p", "8080", "-h", "/www"],
    networks: [{ name: "cluster" }],
    healthChecks: [{ ...CHECK, port: 8_080 }],
    routes: [{ host: "ads.example", port: 8_080 }],
  },
  "ads/report.yaml": { ...SMALL, name: "report", schedule: "0 3 1 1 *", command: "id -un" },
};

export async function pushImages(cluster: AppCluster): Promise<void> {
  const libraries = `${programLayer(process.execPath)}; rm usr/bin/node`;
  const files = fileLayer({ "/server.cjs": SERVER, "/www/index.html": "ok" });
  await pushPostgres(cluster, "postgres");
  await cluster.pushImage("web", [postgresPrograms("psql"), libraries, files], { Env: ENV });
}

/** Clients on the outside host, by what they do. None of them repeats a request. */
export async function startClients(cluster: AppCluster): Promise<Record<string, Remote<typeof Client>>> {
  const [ingresses, edge] = [cluster.addresses, [cluster.hosts[1]!.address]];
  const streams = {
    "shop reads": [ingresses, "http://shop.example/", "GET"],
    "shop writes": [ingresses, "http://shop.example/", "POST"],
    "edge reads": [edge, `http://edge.example:${EDGE_PORT}/`, "GET"],
    "edge writes": [edge, `http://edge.example:${EDGE_PORT}/`, "POST"],
    "tenant reads": [ingresses, "http://ads.example/", "GET"],
  } as const;
  const clients: Record<string, Remote<typeof Client>> = {};
  for (const [name, [addresses, url, method]] of Object.entries(streams)) {
    clients[name] = cluster.outside.load(import.meta.resolve("../support/clusters/app-cluster/client.ts"));
    await clients[name].start(addresses, url, method, REQUEST_INTERVAL_MS * addresses.length);
  }
  return clients;
}

export function writeFiles(cluster: AppCluster): void {
  for (const [name, content] of Object.entries(FILES)) cluster.hosts[0]!.write(`/root/${name}`, stringify(content));
  cluster.hosts[0]!.write("/root/shop/password", PASSWORD);
}
