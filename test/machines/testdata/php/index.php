<?php
set_error_handler(fn ($level, $message) => throw new ErrorException($message));

if (isset($_POST['name'])) {
    file_put_contents(__DIR__ . '/storage/' . basename($_POST['name']), $_POST['name'] . "\n");
}

$hash = md5_file(__DIR__ . '/build/app.css');
echo "first edition, styled by /build/app.css?$hash\n";
foreach (glob(__DIR__ . '/storage/*') as $file) {
    readfile($file);
}
