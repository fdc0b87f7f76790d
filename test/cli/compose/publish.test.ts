/** Which ports of a Compose project become public, and what the user learns about the others. */
import test from "ava";
import { withHttpsIfAccepted } from "../../../src/cli/services/https-fallback.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { translate } from "./project.ts";

const project = (keys: string, rest = ""): string => `services:\n  web: { image: a, ${keys} }\n${rest}`;
const published = (ports: string, rest = "", more = {}) => translate(project(`ports: [${ports}]`, rest), { publishes: true, ...more });
const tls = "passthrough";

test("--publish passes port 443 through, and opens port 80 only if the file does", (t) => {
  t.like(published('"80:8000", "443:8443"').apps.web.routes, [{ host: "*", tls, port: 8443, httpPort: 8000 }]);
  t.like(published('"127.0.0.1:80:80", "443:443"').apps.web.routes, [{ host: "*", tls, port: 443, httpPort: false }]);
  t.like(published('"442-444:442-444"').apps.web.routes, [{ host: "*", tls, port: 443 }, { publicPort: 442 }, { publicPort: 444 }]);
  const { apps, warnings } = published('"443:443"', '  other: { image: a, ports: ["80:80"] }');
  t.like([apps.web.routes.length, apps.other.routes], [0, [{ host: "*", tls: undefined }]]);
  t.regex(warnings.join(), /not published, because other has the route for all host names.*tls: passthrough/);
});

test("a route with passthrough finds the ports that are published as 443 and 80", (t) => {
  const routed = (ports: string, route: string) => translate(project(`ports: [${ports}], x-mesarch: { routes: [{ host: a.example, ${route} }] }`));
  const { apps, notes } = routed('"80:8000", "443:8443"', "tls: passthrough");
  t.like(apps.web.routes, [{ port: 8443, httpPort: 8000 }]);
  t.notRegex(notes.join(), /private/);
  t.throws(() => routed('"127.0.0.1:80:80", "443:443"', "tls: passthrough"), { message: /restricts to loopback.*httpPort: false/ });
  t.regex(routed('"80:80", "443:443"', "port: 80").notes.join(), /private: port 443 .*tls: passthrough/);
  t.regex(translate(project('ports: ["443:443"]')).notes.join(), /private: port 443 \(add --publish or .*tls: passthrough/);
});

test("passthrough opens no port for HTTP that the file keeps private, unless the route names it", (t) => {
  const httpPort = (keys: string, more = "") =>
    translate(project(`${keys}, x-mesarch: { routes: [{ host: a.example, tls: passthrough${more} }] }`)).apps.web.routes[0].httpPort;
  t.false(httpPort('ports: ["443:443"], expose: [80]'));
  t.false(httpPort('ports: ["443:443", "10.0.0.5:80:80"]'));
  t.false(httpPort('ports: ["80:8443"], expose: [80]', ", port: 8443"));
  t.is(httpPort('ports: ["8443:443", "8000:80"]'), 80);
  t.is(httpPort('ports: ["443:443"], expose: [80]', ", httpPort: 80"), 80);
});

test("a port that --publish cannot open gets a remedy that works", (t) => {
  const { warnings, notes } = published('"53:53/udp", "7000-7100:7000-7100", "127.0.0.1:15432:5432"');
  t.regex(warnings[1], /32 routes.*network_mode: host/);
  t.regex(notes.join(), /run mesarch service forward shop\/web 15432:5432/);
  const [entry] = /\{.*\}/.exec(warnings[0]);
  t.like(published(entry).apps.web.ports, [{ containerPort: 53, protocol: "udp", public: true }]);
});

test("port 443 stays private if the cluster refuses nothing else", async (t) => {
  const outcome = async (respond) => {
    const translateFor = (httpsRefusal) => {
      const { apps, warnings } = published('"80:80", "443:443"', "", { httpsRefusal });
      return { group: { apps: [apps.web] }, warnings };
    };
    const { group, warnings } = await withHttpsIfAccepted(translateFor, async ({ group }) => respond(group.apps[0].routes[0].tls === tls));
    return `${group.apps[0].routes.map((route) => route.tls ?? route.port)} ${warnings}`;
  };
  const refuse = (code, message) => Promise.reject(new MesarchError(code, message));
  t.is(await outcome(() => ({ warnings: [] })), "passthrough ");
  t.is(await outcome(() => refuse("refused", "something else")), "passthrough ");
  t.regex(await outcome((isNew) => (isNew ? refuse("refused", "only admins may") : { warnings: [] })), /^80 .*only admins may/);
});

test("a service on the host's network gets the others' published ports on loopback, or a warning with their names", (t) => {
  const ports = '"127.0.0.1:8001:8000", "[::1]:9000-9001:90-91", "1883:1883", "127.0.0.1:8080:80", "127.0.0.1:5353:53/udp", "192.0.2.1:7:7", "6"';
  const proxy = "  proxy: { image: a, network_mode: host }\n";
  const { apps, warnings } = published(ports, proxy, { publishes: false });
  t.deepEqual(
    apps.proxy.loopbackPorts.map((entry) => Object.values(entry).join(" ").trim()),
    ["8001 web 8000", "::1 9000 web 90", "::1 9001 web 91", "1883 web 1883"],
  );
  t.regex(warnings.join("\n"), /^.*use that port themselves.*connect to web:80\.\n.*only TCP.*web:53\.$/);
  t.is(apps.web.loopbackPorts, undefined);
  t.regex(published('"1883:1883"', proxy).warnings.join(), /only the hosts of the ingress have it/);
  t.is(published(ports, "  proxy: { image: a, network_mode: host, x-mesarch: { loopbackPorts: [] } }").apps.proxy.loopbackPorts, undefined);
  t.throws(() => translate(project("x-mesarch: { loopbackPorts: [{ port: 1, service: db }] }")), { message: /needs .* the host's network/ });
  const open = "network_mode: host, x-mesarch: { loopbackPorts: [{ address: 0.0.0.0, port: 1, service: db }] }";
  t.throws(() => translate(project(open)), { message: /is not a loopback address/ });
});

test("a privileged loopback port is optional, so that agents of release 0.5.0 start the service", (t) => {
  const { apps } = published('"81:80"', "  proxy: { image: a, network_mode: host }\n", { publishes: false });
  t.like(apps.proxy.loopbackPorts, [{ port: 81, optional: true }]);
});

test("labels for Traefik give a note, and no route", (t) => {
  const labels = 'labels: ["traefik.http.routers.a.rule=Host(`a.example`)"]';
  for (const keys of [labels, `deploy: { ${labels} }`, "labels: { traefik.enable: true }"]) {
    const { apps, notes } = translate(project(keys), { publishes: true });
    t.deepEqual(apps.web.routes, []);
    t.regex(notes.join(), /labels for Traefik give it no route.*x-mesarch/, keys);
  }
  for (const keys of ["labels: { traefik.enable: false }", `${labels}, x-mesarch: { routes: [{ host: a.example, port: 80 }] }`]) {
    t.notRegex(translate(project(keys)).notes.join(), /Traefik/, keys);
  }
});

test("a port without a host port gets a free one if its number is taken, in any order", (t) => {
  const ports = (own: string, other: string) => {
    const { web, other: second } = published(own, `  other: { image: a, ${other} }`).apps;
    return [web, second].map(({ routes }) => routes.map(({ publicPort, host }) => publicPort ?? host).join());
  };
  t.deepEqual(ports('"3000"', 'ports: ["3000:3000"]'), ["23000", "3000"]);
  t.deepEqual(ports('"3000"', 'ports: ["3000", "23000:9"]'), ["3000", "23001,23000"]);
  t.deepEqual(ports('"80"', 'ports: ["80:8000"]'), ["20080", "*"]);
  t.deepEqual(ports('"8080"', 'ports: ["18080:9"]'), ["28080", "18080"]);
  t.deepEqual(ports('"3000-3001"', 'ports: ["3001:9"]'), ["23000,23001", "3001"]);
  t.deepEqual(ports('"3000"', "x-mesarch: { routes: [{ publicPort: 3000, port: 9 }] }"), ["23000", "3000"]);
  t.deepEqual(ports('"3000"', 'network_mode: host, ports: ["3000:3000"]'), ["3000", ""]);
  t.throws(() => ports('"3000:1"', 'ports: ["3000:2"]'), { message: /already leads to/ });
});
