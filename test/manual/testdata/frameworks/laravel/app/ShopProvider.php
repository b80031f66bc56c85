<?php

namespace App;

use Illuminate\Filesystem\FilesystemAdapter;
use Illuminate\Foundation\Support\Providers\RouteServiceProvider;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\Facades\Storage;
use League\Flysystem\Filesystem;

class ShopProvider extends RouteServiceProvider
{
    public function boot(): void
    {
        Storage::extend('s3', function ($app, array $config) {
            $bucket = new Bucket($config);

            return new FilesystemAdapter(new Filesystem($bucket), $bucket, $config);
        });

        $this->routes(fn () => Route::middleware('web')->group(base_path('routes/web.php')));
    }
}
