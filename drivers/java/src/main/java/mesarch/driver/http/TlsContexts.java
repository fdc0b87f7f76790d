package mesarch.driver.http;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;

/** Builds a TLS context from PEM text: CA certificates and, in an identity file, a private key followed by its certificate chain. */
final class TlsContexts {
  private static final Pattern BLOCK = Pattern.compile("-----BEGIN ([A-Z ]+)-----([^-]+)-----END");
  private static final char[] NO_PASSWORD = new char[0];

  private TlsContexts() {}

  static SSLContext fromPem(String pem, String serverKind) throws GeneralSecurityException, IOException {
    byte[] key = null;
    List<X509Certificate> certificates = new ArrayList<>();
    for (Matcher block = BLOCK.matcher(pem); block.find(); ) {
      byte[] der = Base64.getMimeDecoder().decode(block.group(2));
      if (block.group(1).equals("CERTIFICATE")) {
        certificates.add((X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der)));
      } else if (block.group(1).equals("PRIVATE KEY")) {
        key = der;
      } else if (block.group(1).endsWith("PRIVATE KEY")) {
        throw new GeneralSecurityException("the private key must be unencrypted PKCS #8; convert it with openssl pkcs8 -topk8 -nocrypt");
      }
    }
    KeyStore authorities = emptyStore();
    List<X509Certificate> chain = new ArrayList<>();
    for (X509Certificate certificate : certificates) {
      if (key == null || isRoot(certificate)) authorities.setCertificateEntry("ca" + authorities.size(), certificate);
      else chain.add(certificate);
    }
    if (authorities.size() == 0) throw new GeneralSecurityException("there is no CA certificate");
    TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(authorities);
    TrustManager verifier = new ServerVerifier((X509ExtendedTrustManager) trust.getTrustManagers()[0], serverKind);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(key == null ? null : keyManagers(key, chain), new TrustManager[] {verifier}, null);
    return context;
  }

  private static boolean isRoot(X509Certificate certificate) {
    try {
      certificate.verify(certificate.getPublicKey());
      return certificate.getBasicConstraints() >= 0;
    } catch (GeneralSecurityException signedByAnotherKey) {
      return false;
    }
  }

  private static KeyManager[] keyManagers(byte[] der, List<X509Certificate> chain) throws GeneralSecurityException, IOException {
    if (chain.isEmpty()) throw new GeneralSecurityException("there is no certificate for the private key");
    PrivateKey key = KeyFactory.getInstance(chain.get(0).getPublicKey().getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(der));
    KeyStore store = emptyStore();
    store.setKeyEntry("identity", key, NO_PASSWORD, chain.toArray(new X509Certificate[0]));
    KeyManagerFactory factory = KeyManagerFactory.getInstance("SunX509");
    factory.init(store, NO_PASSWORD);
    return factory.getKeyManagers();
  }

  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }
}
