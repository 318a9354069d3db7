module storm_clients

go 1.27
