module example.com/edits

go 1.27
