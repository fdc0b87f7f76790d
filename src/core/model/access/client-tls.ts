/** A master's TLS client settings for etcd or ZooKeeper, as PEM bytes. The certificate and the key must be given together. */
export interface ClientTls {
  readonly ca: Uint8Array;
  readonly certificate?: Uint8Array;
  readonly key?: Uint8Array;
}
