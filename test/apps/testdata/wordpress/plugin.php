<?php
// The site calls nobody, and takes any number of comments from anybody.
add_filter('pre_http_request', fn() => new WP_Error('offline', 'no requests to the outside'));
add_filter('pre_wp_mail', '__return_true');
add_filter('rest_allow_anonymous_comments', '__return_true');
add_filter('wp_is_comment_flood', '__return_false', 100);
add_filter('pre_comment_approved', fn() => 1);
header('X-Version: ' . getenv('VERSION'));
