<?php
define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = 'blog.test';
require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
if (!is_blog_installed()) {
	wp_install('Blog', 'admin', 'admin@blog.test', false);
}
