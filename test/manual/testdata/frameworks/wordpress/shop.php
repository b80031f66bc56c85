<?php
// A must-use plugin that lets the test look into WordPress.

// The test's network has no way out, so WordPress need not look for updates.
add_filter('pre_http_request', fn () => new WP_Error('offline', 'The test has no network.'));

// It is told of a newer version instead.
add_filter('pre_site_transient_update_core', fn () => (object) [
	'last_checked' => time(),
	'version_checked' => $GLOBALS['wp_version'],
	'updates' => [(object) [
		'response' => 'upgrade', 'current' => '99.0', 'version' => '99.0', 'locale' => 'en_US', 'php_version' => '7.4', 'mysql_version' => '5.5',
		'download' => '', 'packages' => (object) ['full' => '', 'partial' => ''],
	]],
]);

add_action('send_headers', function () {
	header('Replica: ' . gethostname());
	header("Client: {$_SERVER['REMOTE_ADDR']} " . (is_ssl() ? 'https' : 'http'));
	header('Release: ' . (defined('SHOP_RELEASE') ? SHOP_RELEASE : 1));
});

// A job that adds a row each time it runs.
add_action('shop_job', fn () => add_post_meta(1, 'shop_job', php_sapi_name()));
add_action('wp_ajax_shop_schedule', fn () => wp_send_json(wp_schedule_single_event(time(), 'shop_job')));
