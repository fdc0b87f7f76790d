import test from "ava";
import { ServiceNames } from "../../../src/cli/network/service-mentions.ts";
import { withoutForbiddenGroups } from "../../../src/cli/services/deployed-project.ts";
import { needsRestart } from "../../../src/frameworks/services/definitions/difference.ts";
import { translate } from "./project.ts";

const TIERS = `services:
  proxy: { image: a, networks: [front, default] }
  app: { image: a, networks: [front, back] }
  db: { image: a, networks: [back], x-mesarch: { allowFrom: [/reports] } }
  tool: { image: a }
  monitor: { image: a, network_mode: host }
networks: { front: , back: { internal: true } }`;

const groupsOf = (networks: string, joined: string, top = "") =>
  translate(`${top}\nservices: { web: { image: a, networks: [${joined}] } }\nnetworks: { ${networks} }`).apps.web.networkGroups;

test("networks become groups, and a service with only internal ones has no outbound connections", (t) => {
  const { apps, warnings } = translate(TIERS, { isIsolated: true });
  t.deepEqual(
    Object.values(apps).map(({ networkGroups, outbound }) => [networkGroups, outbound]),
    [
      [["/shop", "shop_front"], undefined],
      [["shop_back", "shop_front"], undefined],
      [["shop_back"], false],
      [undefined, undefined],
      [undefined, undefined],
    ],
  );
  t.deepEqual([apps.db.allowFrom, warnings], [[{ group: "/reports" }], []]);
});

test("projects meet in a network under its name in Docker", (t) => {
  t.deepEqual(groupsOf("back: ", "back", "name: my_shop"), groupsOf("my_shop_back: { external: true }", "my_shop_back"));
  t.deepEqual(groupsOf("a: { name: proxy }", "a"), ["proxy"]);
  t.deepEqual(groupsOf("a: { external: { name: proxy } }", "a"), ["proxy"]);
  t.deepEqual(groupsOf("default: { external: true, name: proxy }", ""), ["proxy"]);
  t.deepEqual(groupsOf("my_blog_default: { external: true }", "my_blog_default"), ["/my-blog"]);
  t.deepEqual(groupsOf('a: { name: "", external: false }, b: { name: "_b c" }', "a, b"), ["0_b-c", "shop_a"]);
});

test("warnings name a cluster without isolation, short names across projects, and too many networks", (t) => {
  t.regex(translate(TIERS, { isIsolated: false }).warnings.join(), /networks: isolate nothing yet.*mesarch network isolate/);
  t.regex(
    translate("services: { a: { image: a } }\nnetworks: { b: }\nx-mesarch: { network: own }").warnings.join(),
    /isolate nothing in a CNI network/,
  );
  t.regex(translate("services: { a: { image: a } }\nnetworks: { b: { external: true } }").warnings.join(), /short names/);
  const names = Array.from({ length: 17 }, (_, i) => `n${i}`);
  const many = `services: { a: { image: a, networks: [${names}] } }\nnetworks: { ${names.map((name) => `${name}: `)} }`;
  t.throws(() => translate(many), { message: /at most 16 networks/ });
});

test("the groups restart nothing that was deployed without them", (t) => {
  const { networkGroups: _groups, outbound: _outbound, allowFrom: _clients, ...earlier } = translate(TIERS).apps.db;
  t.false(needsRestart(earlier, translate(TIERS).apps.db));
});

test("a deploy token leaves out networks that it may not add to a project without groups", (t) => {
  const shared = translate("services: { web: { image: a, networks: [proxy] } }\nnetworks: { proxy: { external: true } }");
  const kept = withoutForbiddenGroups(shared, [translate("services: { web: { image: a } }").apps.web]);
  t.is(kept.group.apps[0].networkGroups, undefined);
  t.regex(kept.warnings.join(), /may not join proxy/);
  t.is(withoutForbiddenGroups(shared, [shared.apps.web]), shared);
  const own = translate(TIERS);
  t.is(withoutForbiddenGroups(own, []), own);
});

const NAMED = `services:
  db:
    image: a
    container_name: pg
    networks: { front: { aliases: [sql, both, pg] }, back: { aliases: [both] } }
  web: { image: a, networks: [front], links: ["db:Store"] }
  monitor: { image: a, network_mode: host }
networks: { front: , back: }`;

test("an alias belongs to the networks that declare it, and that of a link to the linking service", (t) => {
  const { apps, warnings } = translate(NAMED);
  t.deepEqual(apps.db.aliasGroups, { sql: ["shop_front"], store: [] });
  t.deepEqual([apps.web.links, apps.web.aliasGroups, apps.db.links], [{ store: "/shop/db" }, undefined, undefined]);
  t.deepEqual([apps.db.dockerNames, apps.web.dockerNames, apps.monitor.dockerNames, warnings], [true, true, undefined, []]);
  t.false(needsRestart({ ...apps.db, aliasGroups: undefined, links: { a: "/shop/web" } }, apps.db));
});

test("the search for blocked connections finds a name only where it resolves", (t) => {
  const { apps } = translate(`services:
  live: { image: a, networks: { live: { aliases: [api] } } }
  test: { image: a, networks: { test: { aliases: [api] } } }
  web: { image: a, networks: [test], links: ["test:live"] }
networks: { live: , test: }`);
  const found = (client) => Array.from(new ServiceNames(Object.values(apps)).mentionedIn(["api", "live"], "/shop", client), ({ id }) => id);
  t.deepEqual(found(apps.web), ["/shop/test", "/shop/test"]);
  t.deepEqual(found(undefined), ["/shop/live", "/shop/test", "/shop/live", "/shop/test"]);
});

test("a project without stable addresses is warned that its names cross networks, and one of 0.3.0 keeps its definitions", (t) => {
  const warning = /web.links: unlike in Docker, the service resolves the names of all networks.*stableAddresses: true/;
  t.regex(translate(`${NAMED}\nx-mesarch: { stableAddresses: false }`).warnings.join(), warning);
  const earlier = ({ stableAddresses: _on, dockerNames: _names, aliasGroups: _groups, links: _links, raiseOpenFileLimit: _files, ...app }) => ({
    ...app,
    resourceLimits: { cpus: "unlimited", mem: 2_048 },
  });
  const deployed = Object.values(translate(NAMED).apps).map(earlier);
  const { apps, warnings } = translate(NAMED, { deployed });
  t.deepEqual(Object.values(apps), deployed);
  t.regex(warnings.join(), warning);
});

test("a deploy token that leaves out the networks keeps their aliases", (t) => {
  const file = "services: { web: { image: a, networks: { default: , proxy: { aliases: [www] } } } }\nnetworks: { proxy: { external: true } }";
  t.like(withoutForbiddenGroups(translate(file), []).group.apps[0], { aliases: ["web", "www"], aliasGroups: undefined });
});

test("a client is warned only if its networks give one alias to different services", (t) => {
  const { warnings } = translate(`services:
  live: { image: a, networks: { live: { aliases: [api, pool] }, test: { aliases: [pool] } } }
  test: { image: a, networks: { live: { aliases: [pool] }, test: { aliases: [api, pool] } } }
  one: { image: a, networks: [test] }
  linked: { image: a, networks: [live, test], links: ["live:api"] }
  both: { image: a, networks: [live, test] }
networks: { live: , test: }`);
  t.regex(warnings.join("\n"), /^[^\n]*both\.networks: the name api leads to all of live, test, [^\n]*Use the name[^\n]*$/);
});

test("a service on the host's network gets a note about its name only if others resolve it", (t) => {
  const notesOf = (file) => translate(file).notes.filter((note) => note.includes("resolve its name"));
  t.regex(notesOf(NAMED).join(), /^monitor: unlike in Docker/);
  t.deepEqual([notesOf("services: { a: &a { image: a }, b: *a }"), notesOf("services: { a: &a { image: a, network_mode: host }, b: *a }")], [[], []]);
});
