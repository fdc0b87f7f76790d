/** Scenarios of tenants on a secured cluster. They share its master and its agent, and each can run alone with `--match`. */
import "./on-tenant-cluster/requests.ts";
import "./on-tenant-cluster/cron.ts";
import "./on-tenant-cluster/dns.ts";
import "./on-tenant-cluster/routes.ts";
import "./on-tenant-cluster/encrypted-definitions.ts";
import "./on-tenant-cluster/image-store.ts";
import "./on-tenant-cluster/usage.ts";
import "./on-tenant-cluster/failed-requests.ts";
import "./on-tenant-cluster/volumes.ts";
import "./on-tenant-cluster/secrets.ts";
