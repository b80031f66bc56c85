FROM debian-mariadb
RUN mkdir /data && chown app /data && \
    printf '%s\n' "CREATE DATABASE IF NOT EXISTS wordpress;" "GRANT ALL ON wordpress.* TO wordpress@'%' IDENTIFIED BY 'wordpress';" >/init.sql
USER app
HEALTHCHECK --start-period=5m --start-interval=1s CMD ["mariadb", "-h127.0.0.1", "-uwordpress", "-pwordpress", "-eSELECT 1"]
CMD options='--no-defaults --datadir=/data --skip-name-resolve --innodb-log-file-size=8M'; \
    [ -d /data/mysql ] || mariadb-install-db $options --skip-test-db && \
    exec mariadbd $options --socket=/tmp/socket --init-file=/init.sql
