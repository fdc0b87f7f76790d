/** Builds an image from Debian's PostgreSQL that starts like the official one. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { AppCluster } from "./cluster.ts";
import { fileLayer, programLayer } from "./layers.ts";

const ROOTS = [join(import.meta.dirname, "../../../.tools/common"), ""];
const HOME = "/usr/lib/postgresql/15";
const SHARE = "/usr/share/postgresql/15";
const DATA = "/var/lib/postgresql/data";

const find = (path: string): string | undefined => ROOTS.map((root) => root + path).find((each) => existsSync(each));

export const missingPostgres = find(`${HOME}/bin/initdb`) === undefined ? "PostgreSQL 15" : undefined;

export function postgresPrograms(...names: readonly string[]): string {
  return programLayer(...names.map((name) => find(`${HOME}/bin/${name}`)!));
}

const ENTRYPOINT = `#!/bin/sh -e
if [ "$(id -u)" = 0 ]; then
  chown postgres $PGDATA
  exec start-stop-daemon --start --chuid postgres:postgres --name none --startas "$0"
fi
if [ ! -s $PGDATA/PG_VERSION ]; then
  initdb --no-sync --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE"
  echo "host all all all scram-sha-256" >> $PGDATA/pg_hba.conf
  echo "create database $POSTGRES_USER" | postgres --single -F postgres
fi
exec postgres -F -h '*' -k /tmp -c jit=off
`;

export function pushPostgres(cluster: AppCluster, name: string): Promise<string> {
  const libraries = ["plpgsql", "dict_snowball"].map((library) => find(`${HOME}/lib/${library}.so`));
  const files = `mkdir -p usr/lib .${SHARE} .${DATA} etc usr/share/zoneinfo
    cp ${libraries.join(" ")} usr/lib
    cp -r ${find(`${SHARE}/postgres.bki`)!.replace("postgres.bki", ".")} .${SHARE}
    printf 'root:x:0:0::/:/bin/sh\\npostgres:x:999:999::/:/bin/sh\\n' > etc/passwd
    printf 'root:x:0:\\npostgres:x:999:\\n' > etc/group`;
  const layers = [postgresPrograms("postgres", "initdb", "pg_isready"), files, fileLayer({ "/entrypoint": ENTRYPOINT })];
  return cluster.pushImage(name, layers, { Entrypoint: ["/entrypoint"], Env: ["PATH=/usr/bin:/bin", `PGDATA=${DATA}`], StopSignal: "SIGINT" });
}
