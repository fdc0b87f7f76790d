/** Builds an image from Debian's PostgreSQL that starts like the official one. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { AppCluster } from "./cluster.ts";
import { fileLayer, programLayer } from "./layers.ts";

const ROOTS = [join(import.meta.dirname, "../../../../.tools/common"), ""];
const HOME = "/usr/lib/postgresql/15";
const SHARE = "/usr/share/postgresql/15";
const DATA = "/var/lib/postgresql/data";

const find = (path: string): string | undefined => ROOTS.map((root) => root + path).find((each) => existsSync(each));

export const missingPostgres = find(`${HOME}/bin/initdb`) === undefined ? "PostgreSQL 15" : undefined;

export function postgresPrograms(...names: readonly string[]): string {
  return programLayer(...names.map((name) => find(`${HOME}/bin/${name}`)!));
}

const ENTRYPOINT = readFileSync(join(import.meta.dirname, "../../../../examples/shop/start-postgres"), "utf8");

export function pushPostgres(cluster: AppCluster, name: string): Promise<string> {
  const { layers, config } = postgresLayers();
  return cluster.pushImage(name, layers, config);
}

export function postgresLayers(...moreLibraries: readonly string[]): { layers: string[]; config: object } {
  const libraries = ["plpgsql", "dict_snowball", ...moreLibraries].map((library) => find(`${HOME}/lib/${library}.so`));
  const files = `mkdir -p usr/lib .${SHARE} .${DATA} etc usr/share/zoneinfo
    cp ${libraries.join(" ")} usr/lib
    cp -r ${find(`${SHARE}/postgres.bki`)!.replace("postgres.bki", ".")} .${SHARE}
    printf 'root:x:0:0::/:/bin/sh\\npostgres:x:999:999::/:/bin/sh\\n' > etc/passwd
    printf 'root:x:0:\\npostgres:x:999:\\n' > etc/group`;
  const layers = [postgresPrograms("postgres", "initdb", "pg_isready"), files, fileLayer({ "/entrypoint": ENTRYPOINT })];
  return { layers, config: { Entrypoint: ["/entrypoint"], Env: ["PATH=/usr/bin:/bin", `PGDATA=${DATA}`], StopSignal: "SIGINT" } };
}
