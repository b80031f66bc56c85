# WordPress and MariaDB from their official images.
name: shop   # give each of your sites its own

x-skein:
  backup: {to: offsite, schedule: "0 3 * * *", keep: 30d, verify: "@daily"}

# What web, migrate and cron have in common.
x-wordpress: &wordpress
  image: wordpress:7.1
  # Run the image's own copy of WordPress. The usual /var/www/html is a volume that keeps its first version for ever.
  working_dir: /usr/src/wordpress
  tmpfs: [/var/www/html]
  volumes: ["content:/usr/src/wordpress/wp-content"]
  environment:
    WORDPRESS_DB_HOST: db
    WORDPRESS_DB_USER: wordpress
    WORDPRESS_DB_PASSWORD: ${DB_PASSWORD:?}
    # Without these, each container draws its own keys, and accepts no login from another.
    # WordPress ignores a value that is used twice, so each gets a suffix.
    WORDPRESS_AUTH_KEY: ${WP_SECRET:?}-1
    WORDPRESS_AUTH_SALT: ${WP_SECRET:?}-2
    WORDPRESS_SECURE_AUTH_KEY: ${WP_SECRET:?}-3
    WORDPRESS_SECURE_AUTH_SALT: ${WP_SECRET:?}-4
    WORDPRESS_LOGGED_IN_KEY: ${WP_SECRET:?}-5
    WORDPRESS_LOGGED_IN_SALT: ${WP_SECRET:?}-6
    WORDPRESS_NONCE_KEY: ${WP_SECRET:?}-7
    WORDPRESS_NONCE_SALT: ${WP_SECRET:?}-8
    WORDPRESS_CONFIG_EXTRA: |
      define('WP_HOME', 'https://${DOMAIN:?}');
      define('WP_SITEURL', WP_HOME);
      define('WP_AUTO_UPDATE_CORE', false); // the image's tag decides the version
      define('DISABLE_WP_CRON', true);      // the service cron does that work
      // Nobody gets the button "Update now" for WordPress itself: that update would reach one replica, until its restart.
      require_once ABSPATH . 'wp-includes/plugin.php';
      add_filter('map_meta_cap', fn ($$needed, $$action) => $$action === 'update_core' ? ['do_not_allow'] : $$needed, 10, 2);
  depends_on:
    db: {condition: service_healthy}

services:
  web:
    <<: *wordpress
    routes:
      - host: ${DOMAIN:?}
        port: 80
        max-concurrency: 4   # PHP requests at once, from each node to each replica
        max-body: 65M
    configs:
      - {source: apache, target: /etc/apache2/sites-available/000-default.conf}
      - {source: php, target: /usr/local/etc/php/conf.d/uploads.ini}
    healthcheck:
      # This file runs in PHP, but needs no database, and never redirects.
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1/wp-includes/version.php"]
      interval: 10s
      start_period: 1m
    deploy:
      replicas: 2
      # A service with a writable volume would stop its old task first. Two versions can share wp-content.
      update_config: {order: start-first}
      rollback_config: {order: start-first}

  # Upgrades the database's tables for a new version of WordPress, before that version serves.
  migrate:
    <<: *wordpress
    user: www-data
    entrypoint: [docker-ensure-installed.sh]   # writes wp-config.php, and then runs the command
    command:
      - php
      - -r
      - |
        // WordPress exits with 0 if it cannot reach the database, but the deploy must stop then.
        register_shutdown_function(fn () => defined('MIGRATED') || exit(1));
        define('WP_INSTALLING', true);
        require 'wp-load.php';
        require 'wp-admin/includes/upgrade.php';
        if (is_blog_installed()) wp_upgrade();
        define('MIGRATED', true);
    x-skein: {hook: before}

  # Publishes scheduled posts, and runs the scheduled work of plugins.
  cron:
    <<: *wordpress
    user: www-data   # so that Apache may change the files that a job writes
    entrypoint: [docker-ensure-installed.sh]
    command: [php, wp-cron.php]
    x-skein:
      cron: {schedule: "* * * * *", deadline: 30m}

  db:
    image: mariadb:11.8
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: ${DB_PASSWORD:?}
      MARIADB_ROOT_PASSWORD: ${DB_ROOT_PASSWORD:?}
      MARIADB_AUTO_UPGRADE: "1"   # not tested: upgrades the system tables after you have changed the tag
    volumes: ["db:/var/lib/mysql"]
    stop_grace_period: 1m
    healthcheck:
      test: [CMD, healthcheck.sh, --connect, --innodb_initialized]
      start_period: 5m

configs:
  apache:
    content: |
      # Without a name out here, Apache warns at each start.
      ServerName localhost

      <VirtualHost *:80>
        ServerName https://${DOMAIN:?}
        DocumentRoot /usr/src/wordpress
        <Directory /usr/src/wordpress>
          Options FollowSymLinks
          AllowOverride All
          Require all granted
        </Directory>

        # Take the client's address from Skein's proxy, which connects from one of these ranges.
        RemoteIPHeader X-Real-Ip
        RemoteIPInternalProxy 10.192.0.0/10 100.64.0.0/10
      </VirtualHost>
  php:
    content: |
      upload_max_filesize = 64M
      post_max_size = 65M

volumes:
  content:
  db:
