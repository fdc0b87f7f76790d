/** Builds the image of examples/patroni from this machine's copies of the packages that its Dockerfile installs. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { AppCluster } from "./cluster.ts";
import { programLayer } from "./layers.ts";
import { missingPostgres, postgresLayers, postgresPrograms } from "./postgres-image.ts";

const ROOT = join(import.meta.dirname, "../../../..");
const PACKAGES = join(ROOT, ".tools/patroni");

export const missingPatroni = missingPostgres ?? (existsSync(join(PACKAGES, ".made-from")) ? undefined : "Patroni");

const POSTGRES = ["pg_ctl", "pg_controldata", "pg_basebackup", "pg_rewind", "pg_waldump", "psql"];

const PYTHON = `mkdir -p usr/lib opt
  cp -a /usr/lib/python3.11 usr/lib; rm -rf usr/lib/python3.11/config-* usr/lib/python3.11/test usr/lib/python3.11/sitecustomize.py
  cp -a ${PACKAGES} opt/patroni
  for library in $(ldd usr/lib/python3.11/lib-dynload/*.so $(find opt -name '*.so') | grep -oE '=> /(usr/)?lib/[^ ]*' | cut -c 4- | sort -u); do
    install -D "$library" ".$library"
  done`;

export function pushPatroni(cluster: AppCluster, name: string): Promise<string> {
  const layers = [
    postgresPrograms(...POSTGRES),
    ...postgresLayers("libpqwalreceiver").layers,
    programLayer("/usr/bin/python3", ...["etcd", "etcdctl"].map((program) => [`${ROOT}/.tools/usr/bin/${program}`].find(existsSync) ?? program)),
    PYTHON,
    `cp -r ${ROOT}/examples/patroni/image app; install -d -o 999 -g 999 data`,
  ];
  return cluster.pushImage(name, layers, { User: "postgres", Env: ["PATH=/usr/bin:/bin", "PYTHONPATH=/opt/patroni"] });
}
