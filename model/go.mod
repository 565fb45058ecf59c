module github.com/clinkctl/clinkctl/model

go 1.27
