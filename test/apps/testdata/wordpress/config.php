<?php
define('DB_HOST', 'mariadb');
define('DB_PASSWORD', 'wordpress');
define('WP_HOME', getenv('SITE'));
define('WP_SITEURL', WP_HOME);
define('DISABLE_WP_CRON', true);
