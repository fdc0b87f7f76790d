import test from "ava";
import { networksOf } from "../../../../src/core/agent/networks.ts";
import { containerSupportError } from "../../../../src/core/validation/container-support.ts";
import { portMappingError } from "../../../../src/core/validation/port-mappings.ts";
import { privilegesRequestedBy } from "../../../../src/core/model/containers/container-requests.ts";
import { dockerNetworkingOf } from "../../../../src/core/model/containers/docker-networking.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { ContainerInfo, ContainerInfo_Type as ContainerType } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

/** Each parameter is a key, a space and a value. */
function docker(...lines: string[]): ContainerInfo {
  const parameters = lines.map((line) => ({ key: line.slice(0, line.indexOf(" ")), value: line.slice(line.indexOf(" ") + 1) }));
  return ContainerInfo.fromPartial({ type: ContainerType.DOCKER, docker: { image: "app", parameters } });
}

test("the parameters for names are read in the forms that Docker accepts", (t) => {
  const hosts = ["add-host db:10.0.0.9", "add-host six:fd00::9", "add-host other=[fd00::a]", "add-host host.docker.internal:host-gateway"];
  const container = docker(
    "h web",
    "domainname corp.test",
    ...hosts,
    "dns 10.0.0.53",
    "dns-search .",
    "dns-opt ndots:2",
    "dns-option rotate",
    "expose 80-90/udp",
  );
  t.is(containerSupportError(container), undefined);
  t.like(dockerNetworkingOf(container), {
    hostname: "web",
    domainname: "corp.test",
    extraHosts: [
      { name: "db", address: "10.0.0.9" },
      { name: "six", address: "fd00::9" },
      { name: "other", address: "fd00::a" },
      { name: "host.docker.internal", address: "host-gateway" },
    ],
    dns: { nameservers: ["10.0.0.53"], search: [], options: ["ndots:2", "rotate"] },
  });
});

test("parameters choose the network, its addresses and its published ports", (t) => {
  t.is(networksOf(docker("net bridge", "network host")), undefined);
  t.deepEqual(networksOf(docker("net none")), []);
  t.deepEqual(
    networksOf(
      docker("net web", "ip 10.0.0.7", "ip6 fd00::7", "mac-address 02-42-AC-11-00-02", "p 31000-31001:80-81/udp", "publish 127.0.0.1:31002:443"),
    ),
    [
      {
        name: "web",
        addresses: ["10.0.0.7", "fd00::7"],
        mac: "02:42:ac:11:00:02",
        ports: [
          { host: 31000, container: 80, protocol: "udp" },
          { host: 31001, container: 81, protocol: "udp" },
          { host: 31002, container: 443, protocol: "tcp", hostIp: "127.0.0.1" },
        ],
      },
    ],
  );
});

test("values that cannot be honoured are rejected, with the name of the parameter", (t) => {
  const lines = [
    ["add-host db", "add-host db:example.com", "add-host a\nb:10.0.0.1", "dns localhost", "dns-search a b", `hostname ${"x".repeat(65)}`],
    ["net container:other", "ip fd00::7", "mac-address 01:00:5e:00:00:01", "publish 80", "publish 0:80", "publish 1-3:80", "publish 1-999:1-999"],
    ["publish-all true", "expose http", "network-alias db", "link db"],
  ].flat();
  for (const line of lines) t.regex(containerSupportError(docker("net bridge", line)) ?? "", new RegExp(`^Parameter ${line.split(" ")[0]} `), line);
  t.regex(containerSupportError(docker("net bridge", "p 1-200:1-200", "p 201-400:1-200"))!, /at most 256 ports/);
  t.regex(containerSupportError(docker("ip 10.0.0.7"))!, /need the network mode BRIDGE or USER/);
  t.regex(containerSupportError(ContainerInfo.fromPartial({ hostname: "x".repeat(65) }))!, /longer than 64 bytes/);
});

test("a published port must be among the task's resources", (t) => {
  const parsed = Resources.parse("ports:[31000-31001]");
  const errorOf = (...lines: string[]): string | undefined => portMappingError(docker(...lines), parsed.ok ? parsed.value : Resources.none);
  t.is(errorOf("net bridge", "p 31000-31001:80-81"), undefined);
  t.regex(errorOf("net bridge", "-p 22:22")!, /22\/tcp is mapped, but is not among/);
  t.regex(errorOf("publish 31000:80")!, /only with the Docker network modes/);
});

test("choosing an IP or MAC address needs the privilege ip_addresses", (t) => {
  t.deepEqual(privilegesRequestedBy(docker("net bridge", "dns 10.0.0.53", "add-host db:host-gateway")), []);
  for (const line of ["ip 10.0.0.7", "--ip6 fd00::7", "mac-address 02:42:ac:11:00:02"]) {
    t.deepEqual(privilegesRequestedBy(docker("net bridge", line)), [{ kind: "ip_addresses" }], line);
  }
});
