import test from "ava";
import { explainIgnoredFields, withoutForbiddenGroups } from "../../../src/cli/services/deployed-project.ts";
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
  t.regex(translate(`${TIERS}\nx-mesarch: { network: own }`, { isIsolated: true }).warnings.join(), /isolate nothing in a CNI network/);
  t.regex(translate("services: { a: { image: a } }\nnetworks: { b: { external: true } }").warnings.join(), /short names/);
  const names = Array.from({ length: 17 }, (_, i) => `n${i}`);
  const many = translate(`services: { a: { image: a, networks: [${names}] } }\nnetworks: { ${names.map((name) => `${name}: `)} }`);
  t.is(many.apps.a.networkGroups.length, 16);
  t.regex(many.warnings.join(), /only the first 16/);
});

test("the groups restart nothing that was deployed without them, and an earlier framework's warnings become one", (t) => {
  const { networkGroups: _groups, outbound: _outbound, allowFrom: _clients, ...earlier } = translate(TIERS).apps.db;
  t.false(needsRestart(earlier, translate(TIERS).apps.db));
  t.is(explainIgnoredFields(["apps[0].networkGroups: is unknown and has no effect", "apps[2].outbound: is unknown and has no effect"]).length, 1);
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
