package mesarch.driver.http;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import javax.naming.InvalidNameException;
import javax.naming.ldap.LdapName;
import javax.naming.ldap.Rdn;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * Verifies that a server's certificate is of the expected kind, whatever its address, because the cluster's CA also signs the
 * certificates of frameworks and users. A certificate that names no kind is verified by host name.
 */
final class ServerVerifier extends X509ExtendedTrustManager {
  private static final List<String> KINDS = Arrays.asList("master", "agent", "executor", "framework", "viewer", "operator", "admin");
  private static final String SCHEME = "mesarch:";
  private static final Integer URI_NAME = 6;

  private final X509ExtendedTrustManager standard;
  private final String expectedKind;

  ServerVerifier(X509ExtendedTrustManager standard, String expectedKind) {
    this.standard = standard;
    this.expectedKind = expectedKind;
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket) throws CertificateException {
    if (kindOf(chain[0]) == null) standard.checkServerTrusted(chain, authType, socket);
    else checkServerTrusted(chain, authType);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine) throws CertificateException {
    checkServerTrusted(chain, authType);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    standard.checkServerTrusted(chain, authType);
    String kind = kindOf(chain[0]);
    if (!expectedKind.equals(kind)) throw new CertificateException("the certificate is of kind " + kind + ", not " + expectedKind);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType) throws CertificateException {
    throw new CertificateException("the driver accepts no connections");
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket) throws CertificateException {
    checkClientTrusted(chain, authType);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine) throws CertificateException {
    checkClientTrusted(chain, authType);
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    return standard.getAcceptedIssuers();
  }

  /** The built-in CA puts the kind in a URI, and an external CA in the subject's OU. Returns null if there is neither. */
  private static String kindOf(X509Certificate certificate) throws CertificateException {
    Collection<List<?>> names = certificate.getSubjectAlternativeNames();
    for (List<?> name : names == null ? Collections.<List<?>>emptyList() : names) {
      String value = String.valueOf(name.get(1));
      if (URI_NAME.equals(name.get(0)) && value.startsWith(SCHEME)) return value.substring(SCHEME.length()).split("/", -1)[0];
    }
    try {
      for (Rdn part : new LdapName(certificate.getSubjectX500Principal().getName()).getRdns()) {
        if (part.getType().equals("OU") && KINDS.contains(part.getValue())) return (String) part.getValue();
      }
    } catch (InvalidNameException e) {
      throw new CertificateException("the certificate has an invalid subject", e);
    }
    return null;
  }
}
