# Changes to WildFly's standalone.xml.
wildfly-configuration:
  # HTTP is the only port. The cluster manages the server, so it needs no management interface.
  core-service:
    management:
      management-interface:
        http-interface: !remove
  subsystem:
    # These three need the management interface.
    health: !remove
    metrics: !remove
    jmx:
      remoting-connector:
        jmx: !remove
    undertow:
      server:
        default-server:
          https-listener:
            https: !remove
    datasources:
      data-source:
        app:
          jndi-name: java:/jdbc/app
          driver-name: mariadb.jar
          connection-url: jdbc:mariadb://${env.DATABASE_HOST}:${env.DATABASE_PORT}/app
          user-name: app
          password: ${env.DATABASE_PASSWORD}
          # The pool checks a connection when it hands it out, so the application survives a restart of the database.
          validate-on-match: true
          check-valid-connection-sql: SELECT 1
