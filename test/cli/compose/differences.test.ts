/** The differences from Docker that `apply` names, although no single key causes them. */
import test from "ava";
import { translate } from "./project.ts";

const { differences, apps } = translate(`
services:
  web: { image: web, networks: [front, back], depends_on: { migrate: { condition: service_completed_successfully } } }
  db: { image: db, restart: always, volumes: ["data:/data"], read_only: true, healthcheck: { disable: true } }
  once: { image: web, restart: on-failure, deploy: { update_config: { order: stop-first } } }
  fixed: { image: web, restart: always, mac_address: "02:42:ac:11:00:07" }
  migrate: { image: web, mem_limit: 1g }
networks: { front: {}, back: {} }
volumes: { data: {} }`);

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
