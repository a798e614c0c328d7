module example.com/handlers

go 1.27

require example.com/library v1.0.0

replace example.com/library => ./library
