/** Starts nginx and Traefik beside the ingress. Like it, they terminate TLS, set the forwarding headers, reuse connections and log no request. */
import { execFileSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";

export const PLAIN_HOST = "plain.test";
export const TLS_HOST = "tls.test";
/** The ingress's route for this path allows duplicate writes. */
export const ONE_STEP_PATH = "/one-step";
/** It has the certificate of `TLS_HOST`, and its key. */
export const PEM_FILE = "/root/tls.pem";
export const NGINX_PORTS = { http: 7080, https: 7443 } as const;
export const TRAEFIK_PORTS = { http: 7081, https: 7444 } as const;

/** `upstream` is address:port. The proxies end with the host. Returns the versions of all three. */
export async function startOtherProxies(host: IsolatedHost, upstream: string): Promise<string> {
  await host.provide("nginx");
  host.write("/root/nginx.conf", nginxConfig(upstream));
  copyFileSync(execFileSync("sh", ["-c", "command -v traefik"], { encoding: "utf8" }).trim(), join(host.disk, "root/traefik"));
  host.write("/root/traefik-routes.yaml", JSON.stringify(traefikRoutes(upstream)));
  const flags = [
    "--global.checkNewVersion=false --global.sendAnonymousUsage=false --providers.file.filename=traefik-routes.yaml",
    `--entryPoints.http.address=:${TRAEFIK_PORTS.http} --entryPoints.https.address=:${TRAEFIK_PORTS.https}`,
  ];
  // Linux shares the cores between sessions, and HAProxy has one of its own.
  return host.sh(`
    setsid nginx -e stderr -p /root -c nginx.conf > nginx.log 2>&1 &
    setsid ./traefik ${flags.join(" ")} > traefik.log 2>&1 &
    echo "HAProxy $(haproxy -v | head -n 1 | cut -d' ' -f3), nginx $(nginx -v 2>&1 | cut -d/ -f2), Traefik $(./traefik version | sed -n 's/^Version: *//p')"`);
}

function nginxConfig(upstream: string): string {
  const headers = {
    Connection: '""',
    Host: "$http_host",
    "X-Real-IP": "$remote_addr",
    "X-Forwarded-For": "$remote_addr",
    "X-Forwarded-Proto": "$scheme",
    "X-Forwarded-Host": "$http_host",
    "X-Forwarded-Port": "$server_port",
  };
  return `daemon off;
user root;
pid nginx.pid;
worker_processes auto;
events { worker_connections 4096; }
http {
  access_log off;
  ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path nginx-temp;`).join(" ")}
  keepalive_requests 1000000;
  upstream server { server ${upstream}; keepalive 64; keepalive_requests 1000000; }
  server {
    listen ${NGINX_PORTS.http} reuseport;
    listen ${NGINX_PORTS.https} ssl reuseport;
    server_name ${PLAIN_HOST} ${TLS_HOST};
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate ${PEM_FILE};
    ssl_certificate_key ${PEM_FILE};
    location / {
      proxy_pass http://server;
      proxy_http_version 1.1;
      ${Array.from(Object.entries(headers), ([name, value]) => `proxy_set_header ${name} ${value};`).join(" ")}
    }
  }
}
`;
}

function traefikRoutes(upstream: string): object {
  const routers = {
    plain: { rule: `Host(\`${PLAIN_HOST}\`)`, entryPoints: ["http"], service: "server" },
    tls: { rule: `Host(\`${TLS_HOST}\`)`, entryPoints: ["https"], service: "server", tls: {} },
  };
  return {
    http: { routers, services: { server: { loadBalancer: { servers: [{ url: `http://${upstream}` }] } } } },
    tls: { certificates: [{ certFile: PEM_FILE, keyFile: PEM_FILE }] },
  };
}
