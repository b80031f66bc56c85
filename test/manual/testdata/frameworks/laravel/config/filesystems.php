<?php

return [
    'default' => env('FILESYSTEM_DISK'),
    'disks' => [
        's3' => [
            'driver' => 's3',
            'endpoint' => env('AWS_ENDPOINT'),
            'region' => env('AWS_DEFAULT_REGION'),
            'bucket' => env('AWS_BUCKET'),
            'key' => env('AWS_ACCESS_KEY_ID'),
            'secret' => env('AWS_SECRET_ACCESS_KEY'),
            'throw' => false,
        ],
    ],
];
