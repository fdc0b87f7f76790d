/** Builds, from the configuration, the options for publishing masters in ZooKeeper. */
import { fileURLToPath } from "node:url";
import { cleanText } from "../../util/base/clean-text.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { valueLines } from "../../util/base/value-lines.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { ConfigError } from "../config/compile.ts";
import { NO_VALUE } from "../config/file.ts";
import type { MasterConfig } from "../config/master-options.ts";
import { type Checked, refuse } from "../../core/model/checked.ts";
import { readZooKeeperUrl, type ZooKeeperAccess, type ZooKeeperUrl } from "../../core/model/zookeeper-url.ts";
import { readClientTls } from "../security/client-tls.ts";

export type ZooKeeperConfig = Pick<MasterConfig, "zk"> & Partial<Pick<MasterConfig, "zkCa" | "zkCert" | "zkKey">>;

/** Returns undefined if ZooKeeper is not configured. Rejects with `ConfigError` if the URL or the TLS files are unusable. */
export async function zooKeeperAccess(config: ZooKeeperConfig): Promise<ZooKeeperAccess | undefined> {
  if (config.zk === undefined) return undefined;
  const [read, { tls, problems }] = await Promise.all([readZooKeeper(config.zk), readZooKeeperTls(config)]);
  if (!read.ok || problems.length > 0) throw new ConfigError([...(read.ok ? [] : [read.error]), ...problems]);
  return { ...read.value, ...(tls && { tls }) };
}

export function readZooKeeperTls({ zkCa: ca, zkCert: cert, zkKey: key }: ZooKeeperConfig): ReturnType<typeof readClientTls> {
  return readClientTls("zk", { ca, cert, key });
}

/** Accepts a ZooKeeper URL, or a file that contains one. A file keeps the credentials out of the process list. */
export async function readZooKeeper(zk: string): Promise<Checked<ZooKeeperUrl>> {
  const path = zk.startsWith("file:///") ? fileURLToPath(zk) : undefined;
  const read =
    path === undefined
      ? readZooKeeperUrl(zk)
      : await readBounded(path)
          .then(decodeTextFile)
          .then(urlInFile, (error: unknown) => refuse(fileTrouble(error)));
  return read.ok ? read : refuse(`zk: ${path === undefined ? "" : `${path} cannot be used: `}${read.error}`);
}

function urlInFile(text: string): Checked<ZooKeeperUrl> {
  const [line, another] = valueLines(text);
  if (line === undefined) return refuse(NO_VALUE);
  return another === undefined ? readZooKeeperUrl(cleanText(line.text)) : refuse(`line ${another.number}: the file must contain only one URL`);
}
