/** The differences from Docker that `apply` names, although no single key causes them. */
import test from "ava";
import { translate } from "./project.ts";

const FILE = `
services:
  web: { image: web, networks: [front, back], depends_on: { migrate: { condition: service_completed_successfully } } }
  db: { image: db, restart: always, volumes: ["data:/data"], read_only: true, healthcheck: { disable: true } }
  once: { image: web, restart: on-failure, deploy: { update_config: { order: stop-first } } }
  fixed: { image: web, restart: always, mac_address: "02:42:ac:11:00:07" }
  migrate: { image: web, mem_limit: 1g }
networks: { front: {}, back: {} }
volumes: { data: {} }`;
const { differences, apps } = translate(FILE);

for (const [text, services] of [
  ["begins with the image's files again", "web, once, fixed"],
  ["fails the health check", "web, once, fixed"],
  ["follow deploy.resources.reservations", "all services"],
  ["does not limit swap", "migrate"],
  ["get further variables", "all services"],
  ["without restart, an instance that fails", "web"],
  ["leaves it ended", "web, once"],
  ["is a release step", "migrate"],
  ["starts the new instance before the old one stops", "web"],
  ["one interface with one address", "web"],
]) {
  test(`apply names the services to which "${text}" applies`, (t) => {
    t.is(differences.find((line) => line.includes(text))?.split(":")[0], `  ${services}`);
  });
}

test("an instance with a MAC address stops before its replacement starts", (t) => {
  t.is(apps.fixed.upgradeStrategy.maximumOverCapacity, 0);
});

test("a difference is named when it first applies to a project, and again only on request", (t) => {
  const deployed = Object.values(apps);
  t.deepEqual(translate(FILE, { deployed }).differences, []);
  t.deepEqual(translate(FILE, { deployed, repeatsDifferences: true }).differences, differences);

  const before = Object.values(translate("services: { web: { image: web } }").apps);
  const added = translate("services: { web: { image: web, mem_limit: 1g }, api: { image: api } }", { deployed: before }).differences;
  t.deepEqual(added.slice(1), ["  web: the memory limit does not limit swap. To limit both, set memswap_limit"]);
});

test("the second apply of a single service repeats nothing, whatever its keys are", (t) => {
  const variants = [
    "restart: always",
    "read_only: true",
    "volumes: ['data:/data']",
    "deploy: { mode: global }",
    "deploy: { mode: replicated-job }",
    "deploy: { replicas: 3, update_config: { parallelism: 2 } }",
    "deploy: { resources: { limits: { memory: 1g } } }",
    "healthcheck: { test: 'true' }",
    "ports: ['8080:80']",
  ];
  for (const keys of variants) {
    const file = `{ services: { web: { image: web, ${keys} } }, volumes: { data: {} } }`;
    t.deepEqual(translate(file, { deployed: Object.values(translate(file).apps) }).differences, [], keys);
  }
});
