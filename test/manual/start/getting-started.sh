@skip curl https://shop.example.com # TestMachines reads this block from the page and runs it
