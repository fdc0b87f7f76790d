/**
 * PostgreSQL and SQLite as services of a Compose project. Each has a writer whose transactions move money between accounts, so the sum
 * of the balances is 0 in every consistent state. The writer prints each commit, which is its acknowledgement.
 */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer, programLayer } from "../../support/clusters/app-cluster/layers.ts";
import { missingPostgres, postgresLayers, postgresPrograms } from "../../support/clusters/app-cluster/postgres-image.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

export const missingDatabases = AppCluster.missing ?? missingPostgres ?? missingProgram("sqlite3", "btrfs", "mkfs.btrfs");
export const DATABASES = ["postgres", "sqlite"];

const ACCOUNTS = 20_000;
/** The rows fill many pages, so a copy that mixes two moments has a wrong sum. */
const SCHEMA = `begin;
  create table if not exists transfers (id text primary key);
  create table if not exists accounts (id integer primary key, balance integer, padding text);
  with recursive numbers(n) as (select 0 union all select n + 1 from numbers where n < ${ACCOUNTS - 1})
    insert into accounts select n, 0, '${"x".repeat(100)}' from numbers where not exists (select 1 from accounts);
  commit;`;

/** Prints the SQL of ten transactions a second. `now` is an expression for the milliseconds since 1970. */
const transactions = (name, now) => `#!/bin/sh
echo "${SCHEMA}"
run=$(cat /proc/sys/kernel/random/uuid) count=0
while sleep 0.1; do
  count=$((count + 1)) amount=$((RANDOM % 100 + 1))
  echo "begin; update accounts set balance = balance - $amount where id = $((RANDOM % ${ACCOUNTS}));
    update accounts set balance = balance + $amount where id = $((RANDOM % ${ACCOUNTS}));
    insert into transfers values ('$run.$count'); commit; select 'committed ${name} $run.$count ' || ${now};" || exit
done`;

const POSTGRES = {
  "/sql": "#!/bin/sh\nexec psql -qAt -v ON_ERROR_STOP=1 -h /tmp -U bank",
  "/transactions": transactions("postgres", "(extract(epoch from clock_timestamp()) * 1000)::bigint"),
  "/start": `#!/bin/sh
    (until pg_isready -q -h /tmp -U bank; do sleep 0.2; done; /transactions | /sql) &
    echo bank > /tmp/password
    POSTGRES_USER=bank POSTGRES_PASSWORD_FILE=/tmp/password exec /entrypoint`,
};
const SQLITE = {
  "/sql": "#!/bin/sh\nexec sqlite3 -bail -cmd '.timeout 60000' /data/bank.db",
  "/transactions": transactions("sqlite", "cast((julianday('now') - 2440587.5) * 86400000 as integer)"),
  "/start": "#!/bin/sh\necho 'pragma journal_mode = wal;' | /sql\n/transactions | /sql",
};

export async function pushDatabases(cluster) {
  const postgres = postgresLayers();
  await cluster.pushImage("bank/postgres:1", [...postgres.layers, postgresPrograms("psql"), fileLayer(POSTGRES)], {
    ...postgres.config,
    Entrypoint: ["/start"],
  });
  await cluster.pushImage("bank/sqlite:1", [programLayer("sqlite3"), fileLayer(SQLITE)], { Entrypoint: ["/start"] });
}

/** The Compose project `bank`. `extension` is the `x-mesarch` of both services, and `top` that of the project. */
export function bankProject(extension, top = {}) {
  const service = (name, path) => ({
    image: `registry.example/bank/${name}:1`,
    volumes: [`${name}:${path}`],
    healthcheck: { test: "echo 'select count(*) from transfers;' | /sql", interval: "2s", timeout: "1m", start_period: "5m" },
    "x-mesarch": extension,
  });
  const volume = { "x-mesarch": { size: "256m" } };
  return {
    name: "bank",
    "x-mesarch": top,
    services: { postgres: service("postgres", "/var/lib/postgresql/data"), sqlite: service("sqlite", "/data") },
    volumes: { postgres: volume, sqlite: volume },
  };
}

/** The commits that a database has acknowledged on these hosts, oldest first. It works while a host is off. */
export function acknowledgedOn(hosts, name) {
  const sandboxes = hosts.map(({ disk }) => join(disk, "var/lib/mesarch/agent/sandboxes")).filter((path) => existsSync(path));
  const output = sandboxes.flatMap((path) => globSync(join(path, "*/stdout"))).map((path) => readFileSync(path, "utf8"));
  const commits = output.join("\n").matchAll(new RegExp(`^committed ${name} (\\S+) (\\d{13})$`, "gm"));
  return Array.from(commits, ([, id, at]) => ({ id, at: Number(at) })).sort((a, b) => a.at - b.at);
}

/** Reads the running instance of a service, through the `mesarch` command of a host. */
export async function readDatabase(host, serviceId) {
  const queries = "select count(*) || ' ' || sum(balance) from accounts; select id from transfers;";
  const [totals, ...ids] = (await host.sh(`mesarch service exec ${serviceId} -- sh -c "echo \\"${queries}\\" | /sql"`)).split("\n");
  const [accounts, sum] = totals.split(" ").map(Number);
  return { hasAllAccounts: accounts === ACCOUNTS, sum, transfers: new Set(ids) };
}
