/** Mocks of the metadata services of EC2 and Compute Engine, on loopback. They enforce the headers that the providers document. */
import { once } from "node:events";
import { createServer } from "node:http";

export class MockMetadata {
  /** By path below the provider's root. */
  values;
  requests = [];
  /** Each handles one request in place of the mock. */
  faults = [];
  tokens = new Set();
  url = "";
  #version = 0;
  #polls = new Set();
  #server;

  static async start(cloud) {
    const mock = new MockMetadata(cloud);
    await once(mock.#server.listen(0, "127.0.0.1"), "listening");
    mock.url = `http://127.0.0.1:${mock.#server.address().port}`;
    return mock;
  }

  constructor(cloud) {
    this.values = { ...(cloud === "aws" ? AWS : GCE) };
    this.#server = createServer((request, response) => {
      this.requests.push(`${request.method} ${request.url}`);
      const handle = this.faults.shift() ?? (cloud === "aws" ? this.#aws : this.#gce);
      handle.call(this, request, response);
    });
  }

  /** The number of long polls that wait for a change. */
  get waiting() {
    return this.#polls.size;
  }

  set(path, value) {
    this.values[path] = value;
    this.#version++;
    for (const respond of this.#polls) respond();
  }

  #aws({ method, url, headers }, response) {
    if (url === "/latest/api/token") {
      const seconds = Number(headers["x-aws-ec2-metadata-token-ttl-seconds"]);
      if (method !== "PUT" || !(seconds >= 1 && seconds <= 21_600)) return response.writeHead(400).end();
      const token = `token${this.requests.length}==`;
      this.tokens.add(token);
      return response.end(token);
    }
    if (!this.tokens.has(headers["x-aws-ec2-metadata-token"])) return response.writeHead(401).end();
    const value = this.values[url.replace("/latest/meta-data/", "")];
    response.writeHead(value === undefined ? 404 : 200).end(value);
  }

  #gce({ url, headers }, response) {
    if (headers["metadata-flavor"] !== "Google") return response.writeHead(403).end();
    const { pathname, searchParams } = new URL(url, this.url);
    const respond = () => {
      this.#polls.delete(respond);
      const value = this.values[pathname.replace("/computeMetadata/v1/instance/", "")];
      response.writeHead(value === undefined ? 404 : 200, { "metadata-flavor": "Google", etag: `e${this.#version}` }).end(value);
    };
    if (searchParams.get("wait_for_change") !== "true" || searchParams.get("last_etag") !== `e${this.#version}`) return respond();
    this.#polls.add(respond);
    response.on("close", () => this.#polls.delete(respond));
  }

  async [Symbol.asyncDispose]() {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

const AWS = {
  "placement/region": "eu-west-1",
  "placement/availability-zone": "eu-west-1b",
  "instance-type": "m7g.large",
  "instance-life-cycle": "spot",
  "local-ipv4": "127.0.0.7",
};

const GCE = {
  zone: "projects/1234/zones/europe-west1-b",
  "machine-type": "projects/1234/machineTypes/e2-medium",
  "network-interfaces/0/ip": "127.0.0.8",
  "scheduling/preemptible": "TRUE",
  preempted: "FALSE",
};

/** For `IsolatedHost.load`. Returns the URL of a mock that runs until the host is powered off. */
export async function serveMetadata(cloud, values) {
  const mock = await MockMetadata.start(cloud);
  Object.assign(mock.values, values);
  return mock.url;
}
