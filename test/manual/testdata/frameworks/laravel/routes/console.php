<?php

use App\Jobs\OutlastStopSignal;
use App\Schedule;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Storage;

Artisan::command('jobs:start-long', function () {
    dispatch(new OutlastStopSignal);
});

Artisan::command('photo:replace', function () {
    Storage::put('photo', 'another photo');
});

Artisan::command('receipt:send', function () {
    Mail::raw('Thank you for your order.', fn ($message) => $message->to('customer@example.com'));
});

Artisan::command('orders:remind', function () {
    DB::table('events')->insert(['name' => 'reminded']);
    Log::info('Sent the reminders.');
});

// This has no onOneServer(), which would hide a second run in one minute.
Schedule::call(fn () => DB::table('events')->insert(['name' => 'scheduler ran']))->everyMinute();

