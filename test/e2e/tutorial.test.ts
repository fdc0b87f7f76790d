/**
 * Runs the commands of docs/start/tutorial.md on isolated hosts. A paragraph that begins with "On …" chooses the hosts of the next block, and a
 * comment such as `# prints "Hello"` is an assertion. The hosts already have mesarch, so nothing is installed: test/package covers that.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { AppCluster, CONFIGS } from "../support/clusters/app-cluster/cluster.ts";
import { missingPostgres } from "../support/clusters/app-cluster/postgres-image.ts";
import { CONTAINER_AGENT, installBtrfs, installContainerTools } from "../support/hosts/container-tools.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { isolatedHosts } from "../support/hosts/isolated-hosts.ts";
import { drillShop } from "./shop-drills.ts";

const Local = { missing: AppCluster.missing ?? missingProgram("python3") };
const Shop = { missing: AppCluster.missing ?? missingPostgres };
const page = readFileSync(join(import.meta.dirname, "../../docs/start/tutorial.md"), "utf8");
const [localPart, hostsPart] = page.split(/^## 4\. /m);
const INSTALLS = /^(scripts\/setup$|npm run package$|for host in .* scp |apt update )/;
const ENVIRONMENT = "export MESARCH_TEST_TIMEOUT_SCALE=10 MESARCH_TIMEOUT=2m\n";

function commandsIn(text) {
  const blocks = [...text.matchAll(/((?:.+\n)+)\n```sh\n([^]*?)\n```/g)];
  const commands = blocks.flatMap(([, paragraph, block]) => block.split("\n").map((line) => ({ line, place: /^On (.+?)[,:]/.exec(paragraph)?.[1] })));
  return commands.filter(({ line }) => !INSTALLS.test(line));
}

async function installPrograms(host) {
  await installContainerTools(host, ["containerd", "unbound", "curl"]);
  await host.provide("haproxy");
  await installBtrfs(host);
}

async function bootHosts(t, count) {
  const { hosts, end } = await isolatedHosts(count, { runsContainers: true });
  t.teardown(end);
  for (const host of hosts) {
    await installPrograms(host);
    await host.sh("ln -s /run/tests/examples .");
    host.write("/root/exports", ENVIRONMENT);
  }
  return hosts;
}

/** Runs a line, checks its exit code and its comment, and returns its output. */
async function run(t, host, line) {
  if (line.startsWith("export ")) return host.sh(`echo '${line}' >> exports`);
  const [, verb, expected = ""] = /# (prints|soon prints|fails with) "(.*)"$/.exec(line) ?? [];
  t.is(verb !== undefined, line.includes("#"), `the comment is not an assertion: ${line}`);
  const attempt = async () => {
    const { code, out } = await host.run(`. ./exports; exec 2>&1\n${line}`);
    if ((code !== 0) !== (verb === "fails with") || !out.includes(expected)) throw new Error(`${host.name}: ${line} exited with ${code}:\n${out}`);
    return out;
  };
  // A reader is slower than this test, so a query may be repeated.
  return /^(curl|mesarch (status|service (status|events)|data copies))/.test(line) ? eventually(line, attempt) : attempt();
}

/** Waits as the reader does, until the copy has all orders. Returns the name of the database's host. */
async function hostWithCurrentCopy(admin) {
  const start = Date.now();
  return eventually("a newer copy", async () => {
    const [{ host, copies }] = (await admin.json("service status shop/db")).copies;
    return copies[0]?.takenAt > start && host;
  });
}

test.serial.skipIf(Local.missing)("the tutorial runs, updates and breaks a service on mesarch dev", async (t) => {
  t.timeout(600_000);
  const [machine] = await bootHosts(t, 1);
  let dev;
  for (const { line } of commandsIn(localPart)) {
    if (line === "mesarch dev") {
      dev = machine.run(`. ./exports; echo $$ > dev.pid; TMPDIR=/var/tmp exec ${line} > dev.log 2>&1`);
      await eventually("the cluster", () => machine.sh("grep Ctrl-C dev.log || { cat dev.log; false; }"));
    } else await run(t, machine, line);
  }
  await machine.sh("kill -INT $(cat dev.pid)");
  await dev;
});

test.serial.skipIf(Shop.missing)("the tutorial deploys the shop on three hosts without a registry, and loses the database's host", async (t) => {
  t.timeout(1_500_000);
  const [h1, h2, h3, machine] = await bootHosts(t, 4);
  const places = { "your machine": [machine], "each host": [h1, h2, h3], h1: [h1], "h2 and h3": [h2, h3] };
  for (const host of [h1, h2, h3]) {
    const configs = { ...CONFIGS, master: `${CONFIGS.master}allow-drills: true\n`, agent: CONTAINER_AGENT };
    for (const [daemon, text] of Object.entries(configs)) host.write(`/etc/mesarch/${daemon}.yaml`, text);
    host.write("/etc/resolv.conf", `nameserver ${machine.address}\n`);
  }
  let joinCommand, token;
  for (const { line, place } of commandsIn(hostsPart)) {
    for (const host of places[place]) {
      if (line.startsWith("poweroff")) {
        const password = await machine.sh("cat shop-password");
        for (const { line: repeated } of commandsIn(hostsPart)) if (repeated.includes("shop-password")) await run(t, machine, repeated);
        t.is(await machine.sh("cat shop-password"), password, "a repeated step keeps the database's password");
        await host.cutPower();
        const listed = new RegExp(`ready +${host.name} `);
        await eventually("the loss to be noticed", async () => !listed.test(await places["another host"][0].sh("mesarch service status shop/web")));
      } else if (line.startsWith("mesarch join")) {
        t.regex(joinCommand, new RegExp(`^${line.replaceAll(/ADDRESS|TOKEN/g, "\\S+")}$`));
        await run(t, host, joinCommand);
      } else {
        const output = await run(t, host, line.replace("TOKEN", token).replace("ADDRESSES", [h1, h2, h3].map(({ address }) => address).join()));
        if (line.startsWith("mesarch token create")) token = /^\S{40,}$/m.exec(output)[0];
        joinCommand ??= /^mesarch join .*--master.*/m.exec(output)?.[0];
        if (line.startsWith("mesarch data copies")) {
          const victim = await hostWithCurrentCopy(h1);
          places["that host"] = [h1, h2, h3].filter(({ name }) => name === victim);
          places["another host"] = [[h1, h2, h3].find(({ name }) => name !== victim)];
        }
      }
    }
  }
  t.true(JSON.parse(await places["another host"][0].sh("curl http://localhost")).length >= 4, "the orders from before and after the loss");

  const [victim] = places["that host"];
  const powerOn = async () => {
    await victim.boot();
    victim.write("/etc/resolv.conf", `nameserver ${machine.address}\n`);
    await installPrograms(victim);
    await victim.sh(". ./exports; mesarch host start");
  };
  await powerOn();
  await eventually("all hosts", async () => {
    const [masters, agents] = await Promise.all([victim.json("master list"), victim.json("agent list")]);
    return masters.items.length === 3 && agents.items.every(({ state }) => state === "confirmed");
  });
  await drillShop(t, { machine, hosts: [h1, h2, h3], victim, powerOn });
});
